package io.filereplication.cli.session;

import io.filereplication.cli.console.OutputOption;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.FindingProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** Base class of the commands that a running node executes. It has the options for the node and the output. */
@Command(mixinStandardHelpOptions = true)
public abstract class ControlCommand implements Callable<Integer> {
    public final Streams streams;

    @Mixin
    public final NodeOption node = new NodeOption();

    @Mixin
    public final OutputOption output = new OutputOption();

    /** False once it is known that the trash cannot take all that this command deletes and replaces. */
    public boolean isUndoable = true;

    public ControlCommand(Streams streams) {
        this.streams = streams;
    }

    /** Connects to the node, for look-ups in its manifest. */
    public final RegisteredFiles registeredFiles() throws CommandFailure {
        return new RegisteredFiles(node.connect(), streams);
    }

    /** Prints one result: {@code json} for scripts, or {@code sentence} for people. */
    public final void report(Json json, String sentence) {
        streams.result(output.json ? json.toString() : sentence);
    }

    /** Like {@link #report}, for a sentence that says what was changed, which {@code --quiet} hides. */
    public final void reportChange(Json json, String sentence) {
        if (output.json || !output.quiet) {
            report(json, sentence);
        }
    }

    /** Marks the result of a change if the command cannot be undone completely. */
    public final Json result(Json json) {
        return json.putIf(!isUndoable, "undoable", false);
    }

    /**
     * Sends {@code request} to the node and shows the progress. {@code findings} receives each finding.
     *
     * @param sentence turns the final totals into a sentence for people; scripts get the totals
     * @return the node's exit code
     */
    public final int run(
            RequestProto.Builder request, Consumer<FindingProto> findings, Function<Map<String, Long>, String> sentence)
            throws CommandFailure {
        try (Progress progress = output.progress(streams)) {
            DoneProto done = node.run(request, reply -> {
                switch (reply.getReplyCase()) {
                    case FINDING -> findings.accept(reply.getFinding());
                    case NOTICE -> streams.notice(reply.getNotice());
                    default -> progress.show(reply.getProgress());
                }
            });
            progress.close();
            Map<String, Long> totals = new TreeMap<>(done.getTotalsMap());
            report(new Json().putAll(totals), sentence.apply(totals));
            return done.getCode();
        }
    }
}

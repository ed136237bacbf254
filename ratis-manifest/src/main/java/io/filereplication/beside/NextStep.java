package io.filereplication.beside;

import java.util.Optional;
import java.util.stream.Stream;

/**
 * The pure function that decides the life of a file group on one server. docs/internals/flow.md has the diagram.
 *
 * <p>Its states are not stored. Each step follows from the facts, so a restart or a new leader continues anywhere.
 */
final class NextStep {
    private NextStep() {}

    static Step of(Facts facts) {
        LocalGroup.Inspection local = facts.local();
        if (facts.kind() == LocalGroup.Kind.INSIDE) {
            return facts.isLeaving() ? Departure.withoutFileGroup(facts) : new Step.Wait(Step.Pace.NEVER);
        }
        GroupRecord updated = facts.record().updated(facts.self(), local, facts.survey());
        if (!updated.equals(facts.record())) {
            return new Step.Store(updated);
        }
        if (updated.origin().isUndecided() && !local.storesApplication()) {
            return new Step.UndoArrival();
        }
        if (GroupArrival.hasAbandonedBootstrap(facts)) {
            return new Step.Store(updated.withoutFiles());
        }
        if (facts.isLeaving()) {
            Optional<Step> step = Departure.next(facts);
            if (step.isPresent()) {
                return step.get();
            }
        }
        return switch (local.parts()) {
            case CLOSED -> facts.kind() == LocalGroup.Kind.FIXED ? new Step.Rest() : new Step.Open();
            case OUTDATED -> new Step.Open();
            case REMOVING -> new Step.Wait(Step.Pace.NEVER, "until the server has removed the file group");
            case BROKEN -> new Step.Wait(Step.Pace.NEVER);
            case OPEN -> {
                Step step = local.files() == null ? GroupArrival.next(facts) : whileServing(facts, local.files());
                yield step instanceof Step.Wait wait ? Following.next(facts, wait) : step;
            }
        };
    }

    private static Step whileServing(Facts facts, Replica files) {
        if (facts.kind() == LocalGroup.Kind.MANAGED && !facts.record().ownsFiles()) {
            return new Step.Open();
        }
        boolean lacksHistory = files.index() < 0 || facts.record().history() == null;
        Step step = lacksHistory && files.phase() != Replica.Phase.STARTING
                ? GroupArrival.beforeFirstCommit(facts, files)
                : new Step.Wait(paceOf(facts, files));
        // The history comes first, because a log without one may reject its leader after each start.
        return step instanceof Step.Wait && isStranded(facts, files) ? new Step.Open() : step;
    }

    /**
     * Returns true if Ratis has closed the file group because this server was no member, although the group needs it or
     * may want to add it again. Ratis cannot start a closed group.
     */
    private static boolean isStranded(Facts facts, Replica files) {
        Survey survey = facts.survey();
        if (survey == null
                || facts.kind() != LocalGroup.Kind.MANAGED
                || files.phase() != Replica.Phase.CLOSED
                || files.members().find(facts.self()) != null) {
            return false;
        }
        return facts.isLeaving()
                ? survey.stream()
                        .filter(reply -> !facts.isForeign(reply))
                        .flatMap(reply -> Stream.ofNullable(reply.files()))
                        .anyMatch(view -> view.needs(facts.self()))
                : facts.followsMembers() && Replica.hasReached(facts.local().application(), Replica.Phase.SETTLED);
    }

    private static Step.Pace paceOf(Facts facts, Replica files) {
        boolean hasApplication = Replica.hasReached(facts.local().application(), Replica.Phase.SETTLED);
        boolean hasFiles = files.phase() == Replica.Phase.SETTLED;
        if (facts.isLeaving()) {
            return Replica.leads(files) ? Step.Pace.URGENTLY : Step.Pace.SOON;
        }
        if (Replica.leads(files)
                && facts.followsMembers()
                && Following.difference(facts).exists()) {
            return Step.Pace.SOON;
        }
        if (hasApplication && hasFiles && facts.ownMembers().isSame(files.members())) {
            return files.missesMember() ? Step.Pace.RARELY : Step.Pace.NEVER;
        }
        boolean isClosed = files.phase() == Replica.Phase.CLOSED;
        return hasApplication || hasFiles || isClosed ? Step.Pace.ROUTINELY : Step.Pace.RARELY;
    }
}

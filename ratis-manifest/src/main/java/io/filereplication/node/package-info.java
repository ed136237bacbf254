/**
 * A stand-alone node as a process. {@link io.filereplication.node.RunningNode} starts it from its settings ({@code config}), with a control
 * socket ({@code control}, {@code command}) and an HTTP endpoint ({@code http}).
 *
 * <p><b>Place in the flow:</b> around a {@link io.filereplication.plugin.FileReplicationNode}, and below the commands in {@code cli}. Like
 * {@code cli}, these packages are only in the jar with the classifier {@code cli}.
 */
@NullMarked
package io.filereplication.node;

import org.jspecify.annotations.NullMarked;

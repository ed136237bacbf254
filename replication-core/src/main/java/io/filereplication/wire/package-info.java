/**
 * The wire protocol without I/O: encodes and decodes messages, authenticates sessions, and detects replays. A session
 * has three kinds of requests: a range request fetches bytes of files, a hold request replicates files before their
 * commit, and a snapshot list request lists the snapshots that a member can send. Released names call a response an
 * <i>answer</i> and a rejection a <i>refusal</i>.
 *
 * <p><b>Place in the flow:</b> below {@code fetch} and {@code serve}, which do the I/O. A client uses
 * {@link io.filereplication.wire.ClientHandshake}, {@link io.filereplication.wire.ClientSession} and
 * {@link io.filereplication.wire.ResponseReader}. A server uses {@link io.filereplication.wire.ServerSessions},
 * {@link io.filereplication.wire.ProvenRequest} and {@link io.filereplication.wire.ResponseSealer}. The layouts are
 * shown in the classes that write the messages, and in docs/internals/protocol.md.
 *
 * <p><b>Invariant:</b> no field is used before the MAC over the whole message was verified, and no length is used
 * before it was checked.
 */
@io.filereplication.Internal(except = {ClusterSecrets.class, ProofFailure.class, RefusalCode.class})
@org.jspecify.annotations.NullMarked
package io.filereplication.wire;

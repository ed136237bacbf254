/**
 * The wire protocol over Ratis's data stream. {@link io.filereplication.stream.DataStreamTransport} sends a request
 * with {@code DataStreamClient.streamReadOnly} and reads the response. {@code DataStreamServing} receives the request
 * through {@code RaftServerConfigKeys.DataStream.setServerApiResolver} and passes it to a
 * {@link io.filereplication.serve.FileServer}.
 *
 * <p><b>Place in the flow:</b> between the fetcher and the server of another node. <b>Invariant:</b> this package keeps
 * the order and the boundaries of messages. It does not interpret or trust their content, and never blocks an event
 * loop of Ratis.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.stream;

/**
 * The S3 endpoint. It uses only the API in {@code io.filereplication}, Ratis's Netty, {@code PemFiles} and
 * {@code WriteOrder}. {@code S3Endpoint} is the only public class.
 *
 * <p>A {@code Connection} runs each request as an {@code S3Exchange}, which checks the {@code Signature} and the
 * {@code PayloadVerifier} before it calls {@code OperationDispatcher}. {@code ObjectName}, {@code Metadata},
 * {@code ETag} and {@code Upload} define how objects are stored as files. {@code Namespace} explains why replies are
 * linearizable.
 *
 * <p><b>Invariants:</b> no operation runs before its signature and its complete body are verified. No thread waits for
 * a client, and no event loop waits for the disk.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.s3;

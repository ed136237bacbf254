package io.filereplication.s3;

import java.time.InstantSource;
import java.util.function.ObjIntConsumer;

/**
 * The parts of an endpoint that all connections use.
 *
 * @param streams memory for reading ahead of the disk and of the network. Without it, a connection continues with small
 *     buffers
 * @param puts memory for small puts that may be committed twice. Without it, they use the disk
 * @param requestDocuments memory for large XML bodies
 * @param replyDocuments memory for large XML replies, which never wait for requests
 * @param replies receives the operation and the status of each reply
 */
record EndpointParts(
        OperationDispatcher operations,
        KeysFile keys,
        BucketDomains hosts,
        ConnectionLimit connections,
        RunningRequests requests,
        Workers workers,
        PutThrottle backlog,
        InstantSource clock,
        Budget streams,
        Budget puts,
        XmlMemoryLimit requestDocuments,
        XmlMemoryLimit replyDocuments,
        ObjIntConsumer<String> replies) {}

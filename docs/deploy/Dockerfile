# docker build -t file-replication:3.0.0 -f docs/deploy/Dockerfile ratis-manifest/target
FROM eclipse-temurin:25-jre
ADD file-replication-*.tar.gz /opt/
# Links, because a move would put a second copy into the image.
RUN ln -s /opt/file-replication-* /opt/file-replication && ln -s /opt/file-replication/bin/fr /usr/local/bin/fr
# Prepares Java's classes for faster starts of commands and of nodes.
RUN fr --version && /opt/file-replication/libexec/train
# A new volume gets the owner of the directory at which it is mounted.
RUN install -d -o 10001 -g 10001 /data /secrets
ENV FILEREPLICATION_DIR=/data
# The user has no home directory for the cache of 'fr put -r' and 'fr sync'.
ENV XDG_CACHE_HOME=/tmp
USER 10001:10001
VOLUME /data
ENTRYPOINT ["fr"]
CMD ["node"]

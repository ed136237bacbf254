/** The settings that only a node process has: its properties file, its HTTP address and its S3 endpoint. */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.config;

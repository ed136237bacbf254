/**
 * The settings of a stand-alone node: its properties file, its peers and its id.
 *
 * <p><b>Invariant:</b> a bad setting fails before anything starts, with a message that names the setting and its value.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.config;

/**
 * The settings of a stand-alone node: its properties file, its peers and its id.
 *
 * <p><b>Invariant:</b> a bad setting fails before anything starts, with a message that names the setting and its value.
 */
@NullMarked
package io.filereplication.node.config;

import org.jspecify.annotations.NullMarked;

/**
 * Snapshots of an application's state machine: clusters in this JVM in which members need one another's snapshots, with
 * Ratis's own transfer or with the plugin's.
 */
package io.filereplication.snapshots;

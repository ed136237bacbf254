/**
 * Views: directories of hard links that show the files of a prefix at one log index.
 *
 * <p>{@link io.filereplication.view.PendingView} makes one view, and {@link io.filereplication.view.ViewFollowers}
 * replaces it after each change, through {@link io.filereplication.view.IncrementalViews}.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.view;

/**
 * Views: directories of hard links that show the files of a prefix at one log index. Not for programs.
 *
 * <p>{@link io.filereplication.view.PendingView} makes one view, and {@link io.filereplication.view.ViewFollowers} replaces it after each change,
 * through {@link io.filereplication.view.IncrementalViews}.
 */
@NullMarked
package io.filereplication.view;

import org.jspecify.annotations.NullMarked;

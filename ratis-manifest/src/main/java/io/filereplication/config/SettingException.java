package io.filereplication.config;

import org.jspecify.annotations.Nullable;

/** A setting is missing or wrong. The message names it, and has the way out. {@code fr} exits with 2. */
public final class SettingException extends IllegalArgumentException {
    private static final long serialVersionUID = 1L;

    SettingException(String sentence) {
        super(sentence);
    }

    SettingException(String sentence, @Nullable Throwable cause) {
        super(sentence, cause);
    }
}

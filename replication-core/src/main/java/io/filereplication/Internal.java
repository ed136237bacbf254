package io.filereplication;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;

/**
 * Marks a type or member that is public only for the library's own packages. Programs must not use it, and the Javadoc
 * omits it. On a package, it marks every type in and below that package. Every other public type belongs to the API.
 */
@Internal
@Retention(RetentionPolicy.RUNTIME)
public @interface Internal {
    /** The types of a marked package that belong to the API nevertheless. */
    Class<?>[] except() default {};
}

package io.filereplication.log;

import io.filereplication.Problem;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** A failure that is a {@link Problem}, or the cause of one. The command line adds its way out by the code. */
public final class ProblemException extends IOException {
    private static final long serialVersionUID = 1L;

    private final transient Problem problem;

    public ProblemException(Problem problem, @Nullable Throwable cause) {
        super(problem.sentence(), cause);
        this.problem = problem;
    }

    public Problem problem() {
        return problem;
    }
}

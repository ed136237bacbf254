package io.filereplication.node.control;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.ProblemException;
import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AdviceTest {
    @ParameterizedTest
    @CsvSource(
            quoteCharacter = '"',
            value = {
                "setJoining, --join",
                "\"node.join, or setJoining with setPeer\", --join",
                "changeMembers().add, 'fr member add'",
                "changeMembers().remove, 'fr member remove'",
                "changeMembers, 'fr member add' or 'fr member remove'",
                "runCatchUp, 'fr catch-up'",
                "acceptManifestAsync, 'fr verify --accept'"
            })
    void anOperatorIsToldTheCommandInsteadOfTheMethod(String method, String command) {
        Problem problem = Code.NOT_A_MEMBER.problem("Do this (" + method + ")");
        IOException failure = new IOException(problem.sentence(), new ProblemException(problem, null));

        assertThat(Advice.added(problem).sentence()).isEqualTo("Do this (" + command + ")");
        assertThat(Advice.message(failure)).isEqualTo("Do this (" + command + ")");
    }
}

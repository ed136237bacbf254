package example.models;

import io.filereplication.ChangeRefusedException;
import io.filereplication.StorageException;
import java.io.IOException;
import java.util.NoSuchElementException;
import java.util.concurrent.ExecutionException;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PutMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.multipart.MultipartFile;

@RestController
record ModelController(Models models) {
    record Score(String version, double score) {}

    @GetMapping("/score")
    Score score(@RequestParam String text) {
        Model model = models.loaded().orElseThrow(() -> new NoSuchElementException("This node has no model yet"));
        return new Score(model.version(), model.score(text));
    }

    @PutMapping("/models/{version}")
    void upload(@PathVariable String version, @RequestParam MultipartFile words, @RequestParam MultipartFile weights)
            throws Exception {
        models.upload(version, words.getBytes(), weights.getBytes());
    }

    @PutMapping("/current/{version}")
    void activate(@PathVariable String version) throws Exception {
        models.activate(version);
    }

    @ExceptionHandler({IllegalArgumentException.class, NoSuchElementException.class})
    ResponseEntity<String> invalid(RuntimeException e) {
        return ResponseEntity.status(e instanceof NoSuchElementException ? 404 : 400)
                .body(e.getMessage());
    }

    @ExceptionHandler({IOException.class, StorageException.class, ExecutionException.class})
    ResponseEntity<String> failed(Exception e) {
        boolean exists = e instanceof ChangeRefusedException refused
                && refused.reason() == ChangeRefusedException.Reason.CONFLICT;
        return ResponseEntity.status(exists ? 409 : 503).body(exists ? "This version exists" : e.getMessage());
    }
}

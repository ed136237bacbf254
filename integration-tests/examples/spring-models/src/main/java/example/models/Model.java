package example.models;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A stand-in for your model. Each line of one file has a word, and the same line of the other file has its weight. */
record Model(String version, Map<String, Double> weights) {
    static Model parse(String version, byte[] wordsFile, byte[] weightsFile) {
        List<String> words = lines(wordsFile);
        List<String> numbers = lines(weightsFile);
        if (words.size() != numbers.size()) {
            throw new IllegalArgumentException(
                    "Found %d words, but %d weights".formatted(words.size(), numbers.size()));
        }
        Map<String, Double> weights = new HashMap<>();
        for (int i = 0; i < words.size(); i++) {
            if (!numbers.get(i).matches("[+-]?\\d{1,9}(\\.\\d+)?")) {
                throw new IllegalArgumentException("Line " + (i + 1) + " of the weights is not a number such as -1.5");
            }
            weights.put(words.get(i), Double.valueOf(numbers.get(i)));
        }
        return new Model(version, weights);
    }

    private static List<String> lines(byte[] file) {
        return new String(file, UTF_8)
                .replace("\uFEFF", "")
                .stripTrailing()
                .lines()
                .map(String::strip)
                .toList();
    }

    double score(String text) {
        return Arrays.stream(text.split("\\s+"))
                .mapToDouble(word -> weights.getOrDefault(word, 0.0))
                .sum();
    }
}

package io.filereplication.operator;

/**
 * The product broke a guarantee. Any other exception of the campaign is a fault of the campaign, or an unexpected error
 * of the product.
 */
final class Violation extends AssertionError {
    private static final long serialVersionUID = 1L;

    Violation(String message) {
        super(message);
    }
}

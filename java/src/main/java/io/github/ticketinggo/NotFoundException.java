package io.github.ticketinggo;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The reservation has ended, or never existed. */
public final class NotFoundException extends TicketingException {
    private static final long serialVersionUID = 1L;

    private final @Nullable String ended;

    /** Creates an exception with the cause of the ending, if known. */
    public NotFoundException(String message, @Nullable String ended) {
        super(message);
        this.ended = ended;
    }

    /**
     * Returns why the reservation ended, if the server knows: {@code released}, {@code expired}, {@code idle}, {@code missed} or
     * {@code removed}. Later releases may add values.
     */
    public Optional<String> ended() {
        return Optional.ofNullable(ended);
    }
}

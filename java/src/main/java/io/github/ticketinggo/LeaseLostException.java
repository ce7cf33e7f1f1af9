package io.github.ticketinggo;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The lease of a lock ended, or could not be renewed in time, while it was open. Another holder may have had the keys since. */
public final class LeaseLostException extends TicketingException {
    private static final long serialVersionUID = 1L;

    private final @Nullable String ended;

    /** Creates an exception with the server's reason and the last failure of a renewal, if known. */
    public LeaseLostException(String message, @Nullable String ended, @Nullable Throwable cause) {
        super(message, cause);
        this.ended = ended;
    }

    /** Returns the server's reason, if it gave one. {@link NotFoundException#ended} lists the values. */
    public Optional<String> ended() {
        return Optional.ofNullable(ended);
    }
}

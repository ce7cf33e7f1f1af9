package io.github.ticketinggo;

/** The leader does not have a seat map, and needs its keys again. {@link MapPart} handles this. */
final class UnknownMapException extends TicketingException {
    private static final long serialVersionUID = 1L;

    UnknownMapException(String message) {
        super(message);
    }
}

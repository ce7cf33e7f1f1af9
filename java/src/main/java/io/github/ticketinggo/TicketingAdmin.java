package io.github.ticketinggo;

import java.util.Map;

/** Creates and controls semaphores. Its calls return once the change is committed, and are safe to repeat. */
public final class TicketingAdmin implements AutoCloseable {
    private final Transport transport;

    TicketingAdmin(Transport transport) {
        this.transport = transport;
    }

    /** Creates a semaphore, or changes the given controls. A new semaphore needs a capacity. */
    public void setSemaphore(String name, Controls controls) {
        transport.call(change(Operation.SET_SEMAPHORE, name).body(controls.body()));
    }

    /** Stops grants. Waiters keep their positions. */
    public void pauseSemaphore(String name) {
        transport.call(change(Operation.PAUSE_SEMAPHORE, name));
    }

    /** Stops grants, and fails waiters and new requests with {@link SemaphoreClosedException}. Holders are unaffected. */
    public void closeSemaphore(String name, String reason) {
        transport.call(change(Operation.CLOSE_SEMAPHORE, name).body(Map.of("reason", reason)));
    }

    /** Undoes {@link #pauseSemaphore} or {@link #closeSemaphore}. */
    public void resumeSemaphore(String name) {
        transport.call(change(Operation.RESUME_SEMAPHORE, name));
    }

    /**
     * Deletes a semaphore, if it exists.
     *
     * @throws ConflictException while it has holders or waiters
     */
    public void deleteSemaphore(String name) {
        try {
            transport.call(change(Operation.DELETE_SEMAPHORE, name));
        } catch (UnknownSemaphoreException expected) {
            // An earlier attempt may have deleted it.
        }
    }

    /** Closes this client. It does not affect any semaphore. */
    @Override
    public void close() {
        transport.close();
    }

    private static Call change(Operation operation, String name) {
        return new Call(operation, Names.checkKey(name));
    }
}

package io.github.ticketinggo.fence;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.Table;

@Entity
@Table(name = "tickets")
class Ticket {
    @Id
    long id;
    @ManyToOne
    Show show;

    Ticket() {}

    Ticket(long id, Show show) {
        this.id = id;
        this.show = show;
    }
}

package io.github.ticketinggo;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/** A pick in a {@link MemoryTable}. As on a server, it becomes an ordinary creation with the chosen keys. */
final class MemoryPick {
    private final Fields terms;
    private final int count;
    private final List<List<String>> lists;

    /** Rejects what a server would, beyond the checks of {@link Request#pick}. */
    MemoryPick(Fields terms) {
        this.terms = terms;
        this.count = terms.integer("pick").orElseThrow();
        this.lists = terms.lists("from");
        if (terms.flag("queue").orElse(false)) {
            throw new InvalidRequestException("a pick cannot queue");
        }
        if (lists.stream().anyMatch(list -> Set.copyOf(list).size() < list.size())) {
            throw new InvalidRequestException("a list of a pick has a duplicate key");
        }
    }

    /** Returns the terms of a cart of the first available run, whose keys a server sorts. */
    Fields choose(Predicate<String> available) {
        List<String> run = Candidates.firstRun(lists, count, available)
                .orElseThrow(() -> UnavailableException.refused(Operation.CREATE, terms, List.of()));
        return withKeys(run.stream().sorted().toList());
    }

    /** Reports whether it could have chosen these keys. */
    boolean offers(List<String> keys) {
        return Candidates.isRun(lists, count, keys);
    }

    Fields withKeys(List<String> keys) {
        Map<Object, Object> cart = new HashMap<>(terms.values());
        cart.remove("pick");
        cart.remove("from");
        cart.put("keys", keys);
        return new Fields(cart);
    }
}

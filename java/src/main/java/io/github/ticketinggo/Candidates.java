package io.github.ticketinggo;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The lists of one pick.
 *
 * @param cutOff whether further seats were left out at the limit
 */
record Candidates(List<List<String>> lists, boolean cutOff) {
    /** In all lists of a pick. */
    static final int MAX_KEYS = 1000;

    /** Splits the rows at each seat that is taken or sold, and keeps the first pieces that have at least {@code count} seats. */
    static Candidates of(SeatIndex.Rows rows, int count, String states, Set<String> sold) {
        List<List<String>> lists = new ArrayList<>();
        int room = MAX_KEYS;
        for (int row = 0; row < rows.seats().size(); row++) {
            List<String> seats = rows.seats().get(row);
            int[] positions = rows.positions().get(row);
            int start = 0;
            while (start + count <= positions.length) {
                int end = start;
                while (end < positions.length && states.charAt(positions[end]) == 'f' && !sold.contains(seats.get(end))) {
                    end++;
                }
                if (end - start >= count) {
                    int kept = Math.min(end - start, room);
                    if (kept >= count) {
                        lists.add(seats.subList(start, start + kept));
                    }
                    if (kept < end - start) {
                        return new Candidates(lists, true);
                    }
                    room -= kept;
                }
                start = end + 1;
            }
        }
        return new Candidates(lists, false);
    }

    /** Returns the first {@code count} consecutive keys of one list that all pass the test. */
    static Optional<List<String>> firstRun(List<List<String>> lists, int count, Predicate<String> passes) {
        for (List<String> list : lists) {
            int length = 0;
            for (int i = 0; i < list.size(); i++) {
                length = passes.test(list.get(i)) ? length + 1 : 0;
                if (length == count) {
                    return Optional.of(list.subList(i + 1 - count, i + 1));
                }
            }
        }
        return Optional.empty();
    }

    /** Reports whether the keys, in any order, are {@code count} consecutive keys of one list. */
    static boolean isRun(List<List<String>> lists, int count, List<String> keys) {
        return keys.size() == count && firstRun(lists, count, Set.copyOf(keys)::contains).isPresent();
    }
}

package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs the table that all clients share for the rule of falling back from streams. */
class FallbackTest {
    static Stream<Named<Fields>> cases() throws IOException {
        Fields table = Fields.parse(Files.readString(Path.of("../client/testdata/fallback.json"))).orElseThrow();
        return table.objects("cases").stream().map(found -> Named.of(found.text("name").orElseThrow(), found));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void theSharedTable(Fields found) {
        List<String> warnings = new ArrayList<>();
        Fallback fallback = new Fallback(warnings::add);
        assertThat(found.objects("steps")).isNotEmpty();
        for (Fields step : found.objects("steps")) {
            play(fallback, step);
            assertThat(warnings).as("%s", step).hasSize(isSet(step, "warns") ? 1 : 0);
            warnings.clear();
        }
    }

    private static void play(Fallback fallback, Fields step) {
        double now = seconds(step, "at");
        boolean trial = isSet(step, "trial");
        switch (step.text("event").orElseThrow()) {
            case "route" -> assertThat(fallback.route(now, seconds(step, "limit"), isSet(step, "urgent"), isSet(step, "old")))
                    .as("%s", step)
                    .isEqualTo(new Fallback.Step(step.constant("way", Fallback.Way.class), isSet(step, "dials"), seconds(step, "until")));
            case "judge" -> assertThat(fallback.judge(now, ending(step), isSet(step, "probe")))
                    .as("%s", step)
                    .isEqualTo(step.constant("reaction", Fallback.Reaction.class));
            case "opened" -> fallback.opened();
            case "refused" -> fallback.refused(now, step.integer("status").orElseThrow(), trial);
            case "unanswered" -> fallback.unanswered(now, "timed out", trial);
            case "unreachable" -> fallback.unreachable(now, trial);
            case "trial_connected" -> fallback.trialConnected(now);
            case "delivered" -> fallback.delivered();
            case "barren" -> fallback.barren(now);
            default -> throw new AssertionError("an unknown event in " + step);
        }
    }

    private static boolean isSet(Fields step, String flag) {
        return step.flag(flag).orElse(false);
    }

    private static double seconds(Fields step, String name) {
        return step.integer(name).isPresent() ? step.integer(name).getAsInt() / 1000.0 : Fallback.NEVER;
    }

    private static int ending(Fields step) {
        return switch (step.text("ending").orElse("")) {
            case "failed" -> Fallback.FAILED;
            case "timeout" -> Fallback.TIMED_OUT;
            default -> step.integer("ending").orElseThrow();
        };
    }
}

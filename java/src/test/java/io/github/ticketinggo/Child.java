package io.github.ticketinggo;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** A process of a test, with its output line by line. It ends with the JVM at the latest. */
public final class Child implements AutoCloseable {
    private final Process process;
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final Future<?> reading;

    public Child(ProcessBuilder builder) {
        try {
            process = builder.redirectErrorStream(true).start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        reading = Waits.inThread(() -> {
            process.inputReader(UTF_8).lines().forEach(lines::add);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(this::close));
    }

    /** Returns the path of one of the project's programs. */
    public static String program(String name) {
        String directory = Objects.requireNonNull(System.getenv("TICKETING_PREBUILT"), "run these tests with scripts/test-java");
        return Path.of(directory, name).toString();
    }

    /** Waits for a line that contains the text. */
    public String awaitLine(String text) {
        Waits.until(() -> reading.isDone() || !lines(text).isEmpty());
        return lines(text).stream().findFirst().orElseThrow(() -> new AssertionError("no line with " + text + " in " + lines));
    }

    public List<String> lines(String text) {
        return lines.stream().filter(line -> line.contains(text)).toList();
    }

    public void send(String line) throws IOException {
        Writer input = process.outputWriter(UTF_8);
        input.write(line + "\n");
        input.flush();
    }

    public void signal(String name) throws IOException, InterruptedException {
        assertThat(new ProcessBuilder("sh", "-c", "kill -s " + name + " " + process.pid()).start().waitFor()).isZero();
    }

    @Override
    public void close() {
        process.destroy();
        try {
            if (!process.waitFor(10, TimeUnit.SECONDS)) {
                process.destroyForcibly();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}

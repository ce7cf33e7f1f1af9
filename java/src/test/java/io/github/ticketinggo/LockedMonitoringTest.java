package io.github.ticketinggo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.ticketinggo.spring.Locked;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.expression.spel.standard.SpelExpressionParser;

/** A Boot application with Actuator, against the daemon. */
@Tag("servers")
class LockedMonitoringTest {
    static class Office {
        @Locked(keys = "#seat")
        public void sell(String seat) {}
    }

    static final class Stopped implements ObservationHandler<Observation.Context> {
        final List<Observation.Context> contexts = new CopyOnWriteArrayList<>();

        @Override
        public boolean supportsContext(Observation.Context context) {
            return context.getName().equals(CALLS);
        }

        @Override
        public void onStop(Observation.Context context) {
            contexts.add(context);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    static class Application {
        @Bean
        Office office() {
            return new Office();
        }

        @Bean
        Stopped stopped() {
            return new Stopped();
        }
    }

    private static final String CALLS = "ticketing.client.calls";

    @AutoClose
    private final Daemon daemon = new Daemon(Map.of());
    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withUserConfiguration(Application.class)
            .withPropertyValues("spring.datasource.url=jdbc:sqlite::memory:", "management.endpoints.web.exposure.include=health")
            .withPropertyValues("spring.jmx.enabled=true", "ticketing.addresses=" + daemon.address, "ticketing.token=" + Daemon.TOKEN);

    /** Asks the endpoint by reflection, because its types differ between Boot 3 and 4. */
    private static String health(ApplicationContext context, String path) {
        String expression = "healthForPath('" + path + "'.split('/')).status.code";
        return new SpelExpressionParser().parseExpression(expression).getValue(context.getBean("healthEndpoint"), String.class);
    }

    private static void awaitOneCall(ApplicationContext context, String client, String operation, String result) {
        MeterRegistry meters = context.getBean(MeterRegistry.class);
        Waits.until(() -> {
            Timer timer = meters.find(CALLS).tags("client", client, "operation", operation, "result", result).timer();
            return timer != null && timer.count() == 1;
        });
    }

    @Test
    void theConfiguredClientHasTimersWithoutKeysOrIds() {
        runner.run(started -> {
            assertThat(health(started, "ticketing")).isEqualTo("UP");
            Observation request = Observation.start("request", started.getBean(ObservationRegistry.class));
            request.scoped(() -> started.getBean(Office.class).sell("seat-1"));
            Ticketing ticketing = started.getBean(Ticketing.class);
            ticketing.create("cart-1", Request.keys("seat-2"));
            assertThatThrownBy(() -> ticketing.create("cart-2", Request.keys("seat-2"))).isInstanceOf(UnavailableException.class);

            List<Observation.Context> calls = started.getBean(Stopped.class).contexts;
            Waits.until(() -> calls.size() == 4);
            awaitOneCall(started, "ticketing", "delete", "ok");
            awaitOneCall(started, "ticketing", "create", "unavailable");
            assertThat(calls).filteredOn(call -> request.equals(call.getParentObservation()))
                    .extracting(Observation.Context::getContextualName)
                    .containsExactlyInAnyOrder("ticketing create", "ticketing delete");
            assertThat(calls).extracting(call -> call.getHighCardinalityKeyValue("reservation.id").getValue()).contains("cart-1", "cart-2");
            assertThat(calls).extracting(Observation.Context::getError).containsOnlyNulls();
            assertThat(started.getBean(MeterRegistry.class).find(CALLS).timers()).allSatisfy(timer -> {
                assertThat(timer.getId().getTags()).extracting("key").containsExactly("client", "error", "member", "operation", "result");
                assertThat(timer.getId().getTag("member")).isEqualTo("http://" + daemon.address);
            });

            daemon.close();
            assertThat(health(started, "ticketing")).isEqualTo("DOWN");
        });
    }

    @Test
    void eachTenantHasItsOwnTimersAndHealth() {
        Ticketing arena = daemon.client().build();
        Ticketing theater = daemon.client().token("a-token-that-has-been-revoked").build();
        runner.withBean("arena", Ticketing.class, () -> arena, bean -> bean.setPrimary(true))
                .withBean("theater", Ticketing.class, () -> theater)
                .withBean("arenaAgain", Ticketing.class, () -> arena)
                .run(started -> {
                    assertThat(health(started, "ticketing/arena")).isEqualTo("UP");
                    assertThat(health(started, "ticketing/theater")).isEqualTo("DOWN");
                    assertThat(arena.get("cart")).isEmpty();
                    assertThatThrownBy(() -> theater.get("cart")).isInstanceOf(NotAllowedException.class);
                    awaitOneCall(started, "arena", "read", "not_found");
                    awaitOneCall(started, "theater", "read", "unauthorized");
                    List<Observation.Context> calls = started.getBean(Stopped.class).contexts;
                    Waits.until(() -> calls.size() >= 2);
                    assertThat(calls).hasSize(2).filteredOn(call -> call.getError() instanceof NotAllowedException).hasSize(1);
                });
    }

    @ParameterizedTest
    @ValueSource(strings = {"ticketing", "defaults"})
    void aPropertyTurnsTheHealthIndicatorOff(String name) {
        runner.withPropertyValues("management.health." + name + ".enabled=false")
                .run(started -> assertThat(started).hasNotFailed().doesNotHaveBean("ticketingHealthContributor"));
    }
}

package io.github.ticketinggo.spring;

import io.github.ticketinggo.InMemoryTicketing;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.internal.Monitored;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;

/** Whether a leader answers a client and accepts its token. */
record ClientHealth(Ticketing client) {
    /** Does what {@code @ConditionalOnEnabledHealthIndicator} does, which Boot 3 and 4 have in different packages. */
    static final class Enabled implements Condition {
        @Override
        public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
            Environment environment = context.getEnvironment();
            boolean byDefault = environment.getProperty("management.health.defaults.enabled", Boolean.class, true);
            return environment.getProperty("management.health.ticketing.enabled", Boolean.class, byDefault);
        }
    }

    /** Leaves out scoped clients, which may not exist when Actuator asks. */
    static Map<String, ClientHealth> byBeanName(ListableBeanFactory beans) {
        Map<String, ClientHealth> all = new TreeMap<>();
        beans.getBeansOfType(Ticketing.class, false, true).forEach((name, client) -> all.put(name, new ClientHealth(client)));
        return all;
    }

    /** Returns why the client is down, if it is. */
    Optional<RuntimeException> check() {
        try {
            switch (client) {
                case Monitored monitored -> monitored.probe();
                case InMemoryTicketing _ -> {} // a call would use up a failure that a test has injected
                default -> client.get(Monitored.PROBE_ID);
            }
            return Optional.empty();
        } catch (RuntimeException e) {
            return Optional.of(e);
        }
    }
}

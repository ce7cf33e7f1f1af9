package io.github.ticketinggo.spring;

import io.github.ticketinggo.ObservedCall;
import io.github.ticketinggo.internal.Monitored;
import io.micrometer.common.KeyValue;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Consumer;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;

/** Makes each call of each client bean an observation, if the application has a registry. */
final class ClientObservations implements BeanPostProcessor, SmartInitializingSingleton {
    private static final String NAME = "ticketing.client.calls";
    /** The results that every sale has. They do not mark a span as failed. */
    private static final Set<String> ROUTINE = Set.of("unavailable", "wait_too_long", "closed", "not_found", "unknown_map", "canceled");

    private final ObjectProvider<ObservationRegistry> registries;
    private final AfterStart afterStart = new AfterStart();
    /** Two beans can be the same client. */
    private final Set<Monitored> observed = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    ClientObservations(ObjectProvider<ObservationRegistry> registries) {
        this.registries = registries;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        if (bean instanceof Monitored client) {
            afterStart.run(() -> observe(client, beanName));
        }
        return bean;
    }

    @Override
    public void afterSingletonsInstantiated() {
        afterStart.start();
    }

    private void observe(Monitored client, String beanName) {
        ObservationRegistry registry = registries.getIfUnique();
        if (registry == null) {
            return;
        }
        boolean first = observed.add(client);
        if (first) {
            client.observe(operation -> start(registry, beanName, operation));
        }
    }

    /** Every key has a value from the start, because Prometheus needs the same labels on all meters of a name. */
    private static Consumer<ObservedCall> start(ObservationRegistry registry, String beanName, String operation) {
        Observation observation = Observation.createNotStarted(NAME, registry)
                .contextualName("ticketing " + operation)
                .lowCardinalityKeyValue("client", beanName)
                .lowCardinalityKeyValue("operation", operation)
                .lowCardinalityKeyValue("result", KeyValue.NONE_VALUE)
                .lowCardinalityKeyValue("member", KeyValue.NONE_VALUE)
                .start();
        return call -> stop(observation, call);
    }

    private static void stop(Observation observation, ObservedCall call) {
        observation.lowCardinalityKeyValue("result", call.result());
        if (!call.member().isEmpty()) {
            observation.lowCardinalityKeyValue("member", call.member());
        }
        if (!call.id().isEmpty()) {
            observation.highCardinalityKeyValue("reservation.id", call.id());
        }
        Throwable failure = call.failure();
        if (failure != null && !ROUTINE.contains(call.result())) {
            observation.error(failure);
        }
        observation.stop();
    }
}

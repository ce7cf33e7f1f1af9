package io.github.ticketinggo.spring;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Fails the start of an application that has a {@link Locked} method which would not be protected. */
final class LockedMethodCheck implements BeanPostProcessor, SmartInitializingSingleton {
    private final ConfigurableListableBeanFactory beans;
    private final UnaryOperator<String> placeholders;
    private final Set<Class<?>> checked = ConcurrentHashMap.newKeySet();
    private final AfterStart afterStart = new AfterStart();
    private final LockingBeans lockingBeans;

    LockedMethodCheck(ConfigurableListableBeanFactory beans, UnaryOperator<String> placeholders) {
        this.beans = beans;
        this.lockingBeans = new LockingBeans(beans);
        this.placeholders = placeholders;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        Class<?> type = ClassUtils.getUserClass(bean);
        if (!checked.contains(type) && AnnotationUtils.isCandidateClass(type, Locked.class)) {
            ReflectionUtils.doWithMethods(type, method -> check(method, type, beanName), ReflectionUtils.USER_DECLARED_METHODS);
            checked.add(type);
        }
        return bean;
    }

    @Override
    public void afterSingletonsInstantiated() {
        afterStart.start();
    }

    private void check(Method method, Class<?> bean, String beanName) {
        Locked locked = AnnotatedElementUtils.findMergedAnnotation(method, Locked.class);
        if (locked == null) {
            return;
        }
        LockedMethod parsed = new LockedMethod(method, locked, placeholders);
        afterStart.run(() -> lockingBeans.require(parsed));
        List<String> callers = locked.fenced() ? DirectCalls.of(method, bean) : List.of();
        if (!callers.isEmpty()) {
            throw new IllegalStateException("cannot apply @Locked to " + method + ": " + String.join(", ", callers)
                    + " calls it directly, which takes no lock and sets no fence; call it through its bean");
        }
        Optional<String> callback = LifecycleCallbacks.describe(method, bean, definition(beanName));
        if (callback.isPresent()) {
            throw new IllegalStateException("cannot apply @Locked to " + method + ": Spring calls it as " + callback.get()
                    + ", which takes no lock and sets no fence; use Ticketing.lock in it, "
                    + "or an @EventListener of ApplicationReadyEvent or ContextClosedEvent");
        }
    }

    /** An inner bean, or one that the application has created itself, has none. */
    private @Nullable BeanDefinition definition(String beanName) {
        return beans.containsBeanDefinition(beanName) ? beans.getMergedBeanDefinition(beanName) : null;
    }
}

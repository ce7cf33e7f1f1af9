package io.github.ticketinggo.spring;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.util.ClassUtils;

/** Recognizes the methods that initialize or destroy a bean. Spring calls them on the bean itself, and not on its proxy. */
final class LifecycleCallbacks {
    /** By name, because they are no dependency. */
    private static final List<String> ANNOTATIONS = List.of(
            "jakarta.annotation.PostConstruct", "jakarta.annotation.PreDestroy", "javax.annotation.PostConstruct", "javax.annotation.PreDestroy");
    private static final List<Class<?>> INTERFACES = List.of(InitializingBean.class, DisposableBean.class);

    private LifecycleCallbacks() {}

    /** Returns what kind of callback a bean's method is, if it is one. */
    static Optional<String> describe(Method method, Class<?> bean, @Nullable BeanDefinition definition) {
        if (method.getParameterCount() > 0) {
            return Optional.empty();
        }
        MergedAnnotations annotations = MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY);
        for (String annotation : ANNOTATIONS) {
            if (annotations.isPresent(annotation)) {
                return Optional.of("@" + ClassUtils.getShortName(annotation));
            }
        }
        String name = method.getName();
        for (Class<?> callback : INTERFACES) {
            if (callback.isAssignableFrom(bean) && ClassUtils.hasMethod(callback, name)) {
                return Optional.of(callback.getSimpleName() + "." + name);
            }
        }
        if (definition != null && name.equals(definition.getInitMethodName())) {
            return Optional.of("initMethod");
        }
        if (definition != null && name.equals(definition.getDestroyMethodName())) {
            return Optional.of("destroyMethod");
        }
        return Optional.empty();
    }
}

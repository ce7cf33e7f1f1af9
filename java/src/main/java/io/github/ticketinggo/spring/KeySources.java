package io.github.ticketinggo.spring;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.expression.AccessException;
import org.springframework.expression.EvaluationContext;
import org.springframework.expression.MethodExecutor;
import org.springframework.expression.MethodResolver;
import org.springframework.expression.PropertyAccessor;
import org.springframework.expression.TypedValue;
import org.springframework.expression.spel.support.ReflectiveMethodResolver;
import org.springframework.expression.spel.support.ReflectivePropertyAccessor;
import org.springframework.expression.spel.support.StandardEvaluationContext;

/** Notes the objects whose properties and methods one evaluation of a key expression uses. The fence checks the entities among them. */
final class KeySources implements PropertyAccessor, MethodResolver {
    private final PropertyAccessor properties = new ReflectivePropertyAccessor();
    private final MethodResolver methods = new ReflectiveMethodResolver();
    private final List<Object> objects = new ArrayList<>();

    void observe(StandardEvaluationContext context) {
        context.setPropertyAccessors(List.of(this));
        context.setMethodResolvers(List.of(this));
    }

    List<Object> objects() {
        return objects;
    }

    @Override
    public Class<?> @Nullable [] getSpecificTargetClasses() {
        return null;
    }

    @Override
    public boolean canRead(EvaluationContext context, @Nullable Object target, String name) throws AccessException {
        return properties.canRead(context, target, name);
    }

    @Override
    public TypedValue read(EvaluationContext context, @Nullable Object target, String name) throws AccessException {
        if (target != null) {
            objects.add(target);
        }
        return properties.read(context, target, name);
    }

    @Override
    public boolean canWrite(EvaluationContext context, @Nullable Object target, String name) throws AccessException {
        return properties.canWrite(context, target, name);
    }

    @Override
    public void write(EvaluationContext context, @Nullable Object target, String name, @Nullable Object value) throws AccessException {
        properties.write(context, target, name, value);
    }

    /** SpEL caches only what its own resolver has found, so it asks this one for every call. */
    @Override
    public @Nullable MethodExecutor resolve(EvaluationContext context, Object target, String name, List<TypeDescriptor> argumentTypes)
            throws AccessException {
        objects.add(target);
        return methods.resolve(context, target, name, argumentTypes);
    }
}

package io.github.ticketinggo.fence;

import io.github.ticketinggo.spring.Locked;
import java.lang.StackWalker.StackFrame;
import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ClassUtils;

/**
 * Finds a running {@link Locked} method that was not called through its bean, and so has no lock. Inside another such method, the
 * fence would otherwise pass with that one's keys.
 */
final class SelfInvocation {
    private enum Kind { LOCKED, BRIDGE, OTHER }

    private static final StackWalker STACK = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE);
    /** Spring's proxy, and a Mockito spy, which calls the real method from within a frame of the same method. */
    private static final List<String> DISPATCHERS = List.of("org.springframework.aop.", "org.mockito.", "java.lang.invoke.");
    /** The annotated methods and the bridges of a class, by name and descriptor. */
    private static final ClassValue<Map<String, Kind>> METHODS = new ClassValue<>() {
        @Override
        protected Map<String, Kind> computeValue(Class<?> type) {
            return classify(type);
        }
    };

    private SelfInvocation() {}

    static void reject() {
        List<StackFrame> frames = STACK.walk(stack -> stack.filter(frame -> kind(frame) != Kind.BRIDGE).toList());
        for (int i = 0; i + 1 < frames.size(); i++) {
            StackFrame frame = frames.get(i);
            if (kind(frame) == Kind.LOCKED && !mayCall(frames.get(i + 1), frame)) {
                throw new UnsafeFenceException("the @Locked method " + frame.getClassName() + "." + frame.getMethodName()
                        + " was called directly, and has not taken its lock; call it through its bean");
            }
        }
    }

    /** An override inherits the annotation, so it may call the method that it overrides. */
    private static boolean mayCall(StackFrame caller, StackFrame locked) {
        Class<?> base = locked.getDeclaringClass();
        boolean inSubclass = !base.equals(caller.getDeclaringClass()) && base.isAssignableFrom(caller.getDeclaringClass());
        boolean overrides = inSubclass && kind(caller) == Kind.LOCKED && caller.getMethodName().equals(locked.getMethodName());
        return overrides || DISPATCHERS.stream().anyMatch(caller.getClassName()::startsWith);
    }

    private static Kind kind(StackFrame frame) {
        Map<String, Kind> methods = METHODS.get(frame.getDeclaringClass());
        return methods.isEmpty() ? Kind.OTHER : methods.getOrDefault(frame.getMethodName() + frame.getDescriptor(), Kind.OTHER);
    }

    private static Map<String, Kind> classify(Class<?> type) {
        boolean isProxy = Proxy.isProxyClass(type) || type.getName().contains(ClassUtils.CGLIB_CLASS_SEPARATOR);
        if (isProxy || !AnnotationUtils.isCandidateClass(type, Locked.class)) {
            return Map.of();
        }
        Map<String, Kind> methods = new HashMap<>();
        for (Method method : declaredMethods(type)) {
            if (AnnotatedElementUtils.hasAnnotation(method, Locked.class)) {
                String descriptor = MethodType.methodType(method.getReturnType(), method.getParameterTypes()).descriptorString();
                methods.put(method.getName() + descriptor, method.isBridge() ? Kind.BRIDGE : Kind.LOCKED);
            }
        }
        return Map.copyOf(methods);
    }

    private static List<Method> declaredMethods(Class<?> type) {
        try {
            return List.of(type.getDeclaredMethods());
        } catch (NoClassDefFoundError e) { // a library's class refers to an absent optional dependency
            return List.of();
        }
    }
}

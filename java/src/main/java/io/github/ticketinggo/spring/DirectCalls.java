package io.github.ticketinggo.spring;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.Handle;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;

/**
 * Finds calls of a bean's method on {@code this}, which bypass its proxy. None of this library's code runs during such a call, so
 * only the class file shows it. A caller that also obtains an instance of the class, such as an injected proxy, does not count.
 */
final class DirectCalls extends ClassVisitor {
    private final Method callee;
    /** The internal names of the bean's class and its superclasses. */
    private final List<String> ownNames;
    private final List<String> callers = new ArrayList<>();

    private DirectCalls(Method callee, List<Class<?>> hierarchy) {
        super(SpringAsmInfo.ASM_VERSION);
        this.callee = callee;
        this.ownNames = hierarchy.stream().map(Type::getInternalName).toList();
    }

    /** Returns the names of the calling methods. It skips a class that has no readable file. */
    static List<String> of(Method callee, Class<?> bean) {
        List<Class<?>> hierarchy = Stream.<Class<?>>iterate(bean, type -> type.getSuperclass() != null, Class::getSuperclass).toList();
        DirectCalls search = new DirectCalls(callee, hierarchy);
        for (Class<?> type : hierarchy) {
            try (InputStream file = type.getResourceAsStream("/" + Type.getInternalName(type) + ".class")) {
                if (file != null) {
                    new ClassReader(file).accept(search, ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES);
                }
            } catch (IOException | IllegalArgumentException expected) {
                // The format may be newer than Spring's reader.
            }
        }
        return search.callers;
    }

    @Override
    public @Nullable MethodVisitor visitMethod(int access, String name, String descriptor, String signature, String[] exceptions) {
        return (access & Opcodes.ACC_BRIDGE) != 0 ? null : new Caller(name, mentionsOwnClass(descriptor));
    }

    private boolean mentionsOwnClass(String descriptor) {
        return ownNames.stream().anyMatch(name -> descriptor.contains("L" + name + ";"));
    }

    private boolean isCallee(String owner, String name, String descriptor) {
        return ownNames.contains(owner) && name.equals(callee.getName()) && descriptor.equals(Type.getMethodDescriptor(callee));
    }

    private final class Caller extends MethodVisitor {
        private final String caller;
        private boolean hasOtherInstance;
        private boolean calls;

        Caller(String caller, boolean hasOtherInstance) {
            super(SpringAsmInfo.ASM_VERSION);
            this.caller = caller;
            this.hasOtherInstance = hasOtherInstance;
        }

        @Override
        public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
            hasOtherInstance |= mentionsOwnClass(descriptor);
        }

        @Override
        public void visitTypeInsn(int opcode, String type) {
            hasOtherInstance |= ownNames.contains(type);
        }

        /** An override may call super, which is an INVOKESPECIAL. */
        @Override
        public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean isInterface) {
            hasOtherInstance |= mentionsOwnClass(Type.getReturnType(descriptor).getDescriptor());
            calls |= opcode == Opcodes.INVOKEVIRTUAL && isCallee(owner, name, descriptor);
        }

        /** A method reference counts if it captures its receiver, as {@code this::sell} does. */
        @Override
        public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
            for (Object argument : arguments) {
                calls |= mentionsOwnClass(descriptor) && argument instanceof Handle to && isCallee(to.getOwner(), to.getName(), to.getDesc());
            }
        }

        @Override
        public void visitEnd() {
            if (calls && !hasOtherInstance) {
                callers.add(caller);
            }
        }
    }
}

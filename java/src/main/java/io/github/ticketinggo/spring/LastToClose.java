package io.github.ticketinggo.spring;

import io.github.ticketinggo.Ticketing;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.AbstractBeanDefinition;

/**
 * Abandons the client after the application's beans, which may wait for jobs that hold locks. Closing
 * it would free the keys of jobs that nobody waits for, such as those on virtual threads.
 *
 * <p>Spring destroys beans in the reverse order of their creation, so an auto-configured client
 * would go first. A factory post-processor is created before all ordinary beans.
 */
final class LastToClose implements BeanFactoryPostProcessor, BeanPostProcessor, DisposableBean {
    private final List<Ticketing> clients = new CopyOnWriteArrayList<>();
    private final List<String> namesToAdopt = new CopyOnWriteArrayList<>();

    Ticketing adopt(Ticketing client) {
        clients.add(client);
        return client;
    }

    /** Takes over the application's own clients, for which Spring would infer {@code close} as the destroy method. */
    @Override
    public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
        for (String name : beans.getBeanNamesForType(Ticketing.class, true, false)) {
            if (beans.containsBeanDefinition(name) && !beans.isFactoryBean(name)) {
                BeanDefinition client = beans.getBeanDefinition(name);
                String method = client.getDestroyMethodName();
                boolean inferred = method == null || method.equals(AbstractBeanDefinition.INFER_METHOD);
                if (inferred && client.isSingleton()) {
                    client.setDestroyMethodName("");
                    namesToAdopt.add(name);
                }
            }
        }
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        return namesToAdopt.contains(name) && bean instanceof Ticketing client ? adopt(client) : bean;
    }

    @Override
    public void destroy() {
        clients.forEach(Ticketing::abandon);
    }
}

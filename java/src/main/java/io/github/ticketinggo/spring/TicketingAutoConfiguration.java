package io.github.ticketinggo.spring;

import io.github.ticketinggo.LockKeys;
import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.TicketingBuilder;
import io.github.ticketinggo.fence.Outdated;
import io.github.ticketinggo.fence.SpringFence;
import io.micrometer.observation.ObservationRegistry;
import javax.sql.DataSource;
import org.springframework.aop.Advisor;
import org.springframework.aop.config.AopConfigUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.AnyNestedCondition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.ImportBeanDefinitionRegistrar;
import org.springframework.context.annotation.Role;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.TransactionExecutionListener;

/**
 * Provides {@link Ticketing}, {@link LockKeys} and {@link Locked}, a {@link SpringFence} if there is one data source, and a
 * {@link TicketingLockRegistry} with Spring Integration. Each bean gives way to one of the application's. No setting turns this
 * off, because {@code @Locked} methods would then run without a lock.
 *
 * <p>Every client's calls go to Micrometer's {@code ObservationRegistry} if there is one, and Actuator reports its health.
 */
@AutoConfiguration(afterName = {
    "org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration",
    "org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration",
    "org.springframework.boot.autoconfigure.transaction.TransactionAutoConfiguration",
    "org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration"
})
@EnableConfigurationProperties(TicketingProperties.class)
@Import({TicketingAutoConfiguration.Proxying.class, Boot3Health.class, Boot4Health.class})
public final class TicketingAutoConfiguration {
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static LastToClose ticketingLastToClose() {
        return new LastToClose();
    }

    @Bean(destroyMethod = "")
    @ConditionalOnMissingBean
    Ticketing ticketing(TicketingProperties properties, ObjectProvider<SslBundles> bundles, LastToClose lastToClose) {
        TicketingBuilder builder = Ticketing.at(String.join(",", properties.addresses()))
                .token(properties.token())
                .keyPrefix(properties.keyPrefix())
                .streams(properties.streams());
        if (properties.sslBundle() != null) {
            builder.tls(bundles.getObject().getBundle(properties.sslBundle()).createSslContext());
        } else {
            builder.tls(properties.tls());
        }
        if (properties.retryFor() != null) {
            builder.retryFor(properties.retryFor());
        }
        return lastToClose.adopt(builder.build());
    }

    @Bean
    @ConditionalOnMissingBean
    LockKeys ticketingLockKeys(TicketingProperties properties) {
        return new LockKeys(properties.keyPrefix());
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor ticketingLockedAdvisor(ConfigurableListableBeanFactory beans, Environment environment) {
        return new LockedAdvisor(new LockingBeans(beans), environment::resolveRequiredPlaceholders);
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor ticketingLeaseCheckAdvisor(BeanFactory beans) {
        return new LeaseCheckAdvisor(beans);
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static LockedMethodCheck ticketingLockedMethodCheck(ConfigurableListableBeanFactory beans, Environment environment) {
        return new LockedMethodCheck(beans, environment::resolveRequiredPlaceholders);
    }

    /** Has advisors applied even with {@code spring.aop.auto=false}. */
    static final class Proxying implements ImportBeanDefinitionRegistrar {
        @Override
        public void registerBeanDefinitions(AnnotationMetadata metadata, BeanDefinitionRegistry registry) {
            AopConfigUtils.registerAutoProxyCreatorIfNecessary(registry);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(ConnectionHolder.class)
    @ConditionalOnSingleCandidate(DataSource.class)
    static final class Fencing {
        @Bean
        @ConditionalOnMissingBean
        SpringFence ticketingFence(DataSource dataSource, Environment environment) {
            // Spring also finds this property under the name TICKETING_FENCE_OUTDATED.
            return new SpringFence(dataSource, Outdated.parse(environment.getProperty("ticketing.fence.outdated")));
        }
    }

    /** Spring Boot adds such listeners to the transaction manager that it creates. */
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(TransactionExecutionListener.class)
    static final class Transactions {
        @Bean
        TransactionExecutionListener ticketingTransactionObserver() {
            return new TransactionObserver();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(ObservationRegistry.class)
    static final class Observing {
        @Bean
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static ClientObservations ticketingClientObservations(BeanFactory beans) {
            return new ClientObservations(beans.getBeanProvider(ObservationRegistry.class));
        }
    }

    /** Nested configurations are evaluated before the auto-configured client is defined. */
    static final class OnDefaultClient extends AnyNestedCondition {
        OnDefaultClient() {
            super(ConfigurationPhase.REGISTER_BEAN);
        }

        @ConditionalOnMissingBean(Ticketing.class)
        static final class AutoConfigured {}

        @ConditionalOnSingleCandidate(Ticketing.class)
        static final class OnlyOrPrimary {}
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(RenewableLockRegistry.class)
    @Conditional(OnDefaultClient.class)
    static final class Integration {
        @Bean
        @ConditionalOnMissingBean(LockRegistry.class)
        TicketingLockRegistry ticketingLockRegistry(Ticketing ticketing, LockKeys lockKeys) {
            return new TicketingLockRegistry(ticketing, lockKeys);
        }
    }
}

import io.github.ticketinggo.Ticketing;
import io.github.ticketinggo.spring.Locked;
import io.github.ticketinggo.spring.TicketingAutoConfiguration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.context.LifecycleAutoConfiguration;
import org.springframework.boot.autoconfigure.task.TaskExecutionAutoConfiguration;
import org.springframework.boot.autoconfigure.task.TaskSchedulingAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Primary;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** The Spring Boot program of TestExits. Its arguments are scheduled or async, and platform or virtual. */
@ImportAutoConfiguration({
    TicketingAutoConfiguration.class, TaskExecutionAutoConfiguration.class, TaskSchedulingAutoConfiguration.class,
    LifecycleAutoConfiguration.class
})
@Import({ExitingSpring.Jobs.class, ExitingSpring.Locks.class})
@EnableAsync
@EnableScheduling
public class ExitingSpring {
    private static final CompletableFuture<Runnable> SCHEDULED = new CompletableFuture<>();

    public static class Jobs {
        @Scheduled(fixedRate = 1, timeUnit = TimeUnit.HOURS)
        public void scheduled() {
            SCHEDULED.join().run();
        }

        @Async
        public void async(Runnable job) {
            job.run();
        }
    }

    public static class Locks {
        @Locked(keys = "#p0", lease = "200s", waitFor = "60s")
        public void hold(String key, Exiting.Block block) throws InterruptedException {
            Exiting.record(key, block);
        }
    }

    /** Spring infers the destroy method of these beans. */
    public static class OwnClients {
        @Bean
        @Primary
        Ticketing first() {
            return Exiting.newClient();
        }

        @Bean
        Ticketing second() {
            return Exiting.newClient();
        }

        @Bean
        Ticketing third() {
            return Exiting.newClient();
        }
    }

    public static void main(String[] arguments) {
        boolean isVirtual = arguments[1].equals("virtual");
        ConfigurableApplicationContext context = start(isVirtual);
        List<Ticketing> clients = List.copyOf(context.getBeansOfType(Ticketing.class).values());
        Exiting.addHook(clients);
        Exiting.Locking locked = context.getBean(Locks.class)::hold;
        Exiting.Locking nested = (name, block) -> Exiting.hold(clients, name, 0, block);
        Runnable job = () -> {
            if (Thread.currentThread().toString().startsWith("VirtualThread") != isVirtual) {
                throw new AssertionError("the job runs on " + Thread.currentThread());
            }
            Exiting.job("seat", clients.size() == 1 ? locked : nested);
        };
        SCHEDULED.complete(arguments[0].equals("scheduled") ? job : () -> {});
        if (arguments[0].equals("async")) {
            context.getBean(Jobs.class).async(job);
        }
        Exiting.obey();
        Exiting.EXITING.complete(null);
        System.exit(SpringApplication.exit(context));
    }

    private static ConfigurableApplicationContext start(boolean isVirtual) {
        SpringApplication application = new SpringApplication(ExitingSpring.class);
        application.setWebApplicationType(WebApplicationType.NONE);
        if (Exiting.CLIENTS > 1) {
            application.addPrimarySources(List.of(OwnClients.class));
        }
        boolean endsByItself = Exiting.WORK.equals("slow") || Exiting.WORK.equals("ending");
        return application.run(
                "--spring.main.banner-mode=off",
                "--spring.threads.virtual.enabled=" + isVirtual,
                "--spring.lifecycle.timeout-per-shutdown-phase=" + (endsByItself ? "30s" : "10ms"),
                "--ticketing.addresses=" + System.getenv("TICKETING_URL"),
                "--ticketing.token=${TICKETING_CLIENT_TOKEN}");
    }
}

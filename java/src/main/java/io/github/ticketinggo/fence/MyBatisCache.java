package io.github.ticketinggo.fence;

import java.util.Optional;
import org.apache.ibatis.session.SqlSession;
import org.mybatis.spring.SqlSessionHolder;

/** A MyBatis session, which repeats the result of a query until the transaction ends. */
record MyBatisCache(SqlSession session) implements SessionCache {
    static Optional<SessionCache> of(Object resource) {
        return resource instanceof SqlSessionHolder holder ? Optional.of(new MyBatisCache(holder.getSqlSession())) : Optional.empty();
    }

    @Override
    public void reload() {
        session.clearCache();
    }
}

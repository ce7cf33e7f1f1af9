# frozen_string_literal: true

module Ticketing
  module Fence
    # The table ticketing_fence on one connection, shared with the Go and Python clients. It has no model, because loading a
    # model's schema opens a snapshot on MySQL.
    class Table # :nodoc:
      def self.for(connection)
        unless connection.respond_to?(:current_transaction)
          raise InvalidInput, "the fence needs an ActiveRecord connection, such as Seat.connection, not #{connection.class}"
        end

        case connection.adapter_name
        when /postg/i then PostgreSQL.new(connection)
        when /mysql|mariadb|trilogy/i then MySQL.new(connection)
        when /sqlite/i then SQLite.new(connection)
        else raise InvalidInput, "the fence supports PostgreSQL, MySQL, MariaDB and SQLite, not #{connection.adapter_name}"
        end
      end

      def initialize(connection)
        @connection = connection
      end

      def create = execute("CREATE TABLE IF NOT EXISTS ticketing_fence #{self.class::DEFINITION}")

      # Locks the row of the key until the transaction ends, and returns its token.
      def lock(key)
        insert(key, "ON CONFLICT (name) DO UPDATE SET token = ticketing_fence.token")
        read(key)
      end

      def store(key, token) = execute("UPDATE ticketing_fence SET token = #{Integer(token)} WHERE name = #{literal(key)}")

      # Makes a further transaction with the same token detectable from older snapshots, if #lock has not.
      def repeat(_key); end

      # Whether the snapshot hides a commit on the locked key, in a database that does not fail in #lock then.
      def outdated?(_key) = false

      # Whether only a locking read is sure to see the last commit.
      def snapshot_reads? = false

      # Makes the database abort the transaction after so many idle seconds, unless a stricter limit applies.
      def limit(_seconds); end

      # Undoes what #limit did to the session, once the outermost transaction has ended. +abandoned+ means without a commit.
      def restore(abandoned:); end

      def without_snapshot_isolation = yield

      # Raises TransactionLost if the database has ended the transaction without ActiveRecord's knowledge.
      def require_transaction
        raise TransactionLost, "the transaction ended or failed before the fence; retry it" unless in_transaction?
      end

      private

      def in_transaction?
        execute("SAVEPOINT ticketing_fence")
        execute("RELEASE SAVEPOINT ticketing_fence")
        true
      rescue ActiveRecord::StatementInvalid
        false
      end

      def execute(sql) = @connection.execute(sql, "Ticketing::Fence")
      def literal(name) = "x'#{name.unpack1("H*")}'"
      def insert(name, on_conflict) = execute("INSERT INTO ticketing_fence (name, token) VALUES (#{literal(name)}, 0) #{on_conflict}")

      def read(name, locking = nil)
        @connection.select_value("SELECT token FROM ticketing_fence WHERE name = #{literal(name)} #{locking}", "Ticketing::Fence").to_i
      end
    end

    class SQLite < Table # :nodoc:
      DEFINITION = "(name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID"

      private

      # A savepoint would begin a transaction here. BEGIN succeeds only outside one, and ActiveRecord's rollback then ends it.
      def in_transaction?
        execute("BEGIN")
        false
      rescue ActiveRecord::StatementInvalid
        true
      end
    end

    class PostgreSQL < Table # :nodoc:
      DEFINITION = "(name bytea PRIMARY KEY, token bigint NOT NULL)"

      # A timeout of 0 means no limit.
      def limit(seconds)
        timeout = "'#{(seconds * 1000).ceil}ms'"
        execute(<<~SQL)
          SELECT set_config('idle_in_transaction_session_timeout', #{timeout}, true)
          WHERE current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN '1ms' AND #{timeout}
        SQL
      end

      private

      def literal(name) = "decode('#{name.unpack1("H*")}', 'hex')"
    end

    # MySQL and MariaDB. Each key has a second row that counts the transactions which left its token unchanged.
    class MySQL < Table # :nodoc:
      DEFINITION = "(name varbinary(128) PRIMARY KEY, token bigint NOT NULL) ENGINE = InnoDB"
      # Inside a transaction, these override wait_timeout.
      MARIADB_TIMEOUTS = %w[idle_transaction_timeout idle_write_transaction_timeout idle_readonly_transaction_timeout].freeze

      def lock(key)
        [key, revision(key)].each { |name| insert(name, "ON DUPLICATE KEY UPDATE token = token") }
        read(key, "FOR UPDATE")
      end

      def repeat(key) = insert(revision(key), "ON DUPLICATE KEY UPDATE token = token + 1")
      def snapshot_reads? = true
      def outdated?(key) = [key, revision(key)].any? { |name| read(name) != read(name, "FOR UPDATE") }

      # Also turns autocommit off, so that writes which follow a deadlock or an implicit commit can still be rolled back.
      def limit(seconds)
        assignments = timeouts.map { |name| lower(name, seconds.ceil) } << lower("autocommit", 0)
        execute("SET #{assignments.join(", ")}")
      end

      def restore(abandoned:)
        execute("ROLLBACK") if abandoned # ActiveRecord skips it after a deadlock, and turning autocommit on commits
        execute("SET #{[*timeouts, "autocommit"].map { |name| reset(name) }.join(", ")}")
      rescue ActiveRecord::ActiveRecordError
        nil # the settings ended with the connection
      end

      # With this MariaDB setting, a statement opens the snapshot before it waits for a lock, so a successor would fail merely for
      # having waited at the fence.
      def without_snapshot_isolation
        return yield unless snapshot_isolation?

        execute("SET SESSION innodb_snapshot_isolation = OFF")
        begin
          yield
        ensure
          execute("SET SESSION innodb_snapshot_isolation = ON")
        end
      end

      private

      # 0xFF occurs in no UTF-8 key.
      def revision(key) = "\xFF".b + OpenSSL::Digest::SHA256.digest(key)

      def timeouts = @connection.mariadb? ? ["wait_timeout", *MARIADB_TIMEOUTS] : ["wait_timeout"]

      # A user variable keeps the previous value. Without "+ 0", MariaDB would read autocommit as the text ON.
      def previous(name) = "COALESCE(@ticketing_#{name}, @@#{name} + 0)"
      def lower(name, value) = "@ticketing_#{name} = #{previous(name)}, SESSION #{name} = CAST(LEAST(@@#{name}, #{value}) AS UNSIGNED)"
      def reset(name) = "SESSION #{name} = CAST(#{previous(name)} AS UNSIGNED), @ticketing_#{name} = NULL"

      def snapshot_isolation?
        return false unless @connection.mariadb?

        setting = @connection.uncached { @connection.select_rows("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'", "Ticketing::Fence") }
        setting.dig(0, 1) == "ON"
      end
    end
  end
end

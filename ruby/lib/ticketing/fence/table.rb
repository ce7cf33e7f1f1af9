# frozen_string_literal: true

module Ticketing
  module Fence
    # The table ticketing_fence on one connection, shared with the Go and Python clients. It has no model, because loading a
    # model's schema opens a snapshot on MySQL.
    class Table # :nodoc:
      def self.for(connection)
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

      # Makes the database abort the transaction after so many idle seconds, unless a stricter limit applies.
      def limit(_seconds); end

      private

      def execute(sql) = @connection.execute(sql, "Ticketing::Fence")
      def literal(name) = "x'#{name.unpack1("H*")}'"
      def insert(name, on_conflict) = execute("INSERT INTO ticketing_fence (name, token) VALUES (#{literal(name)}, 0) #{on_conflict}")

      def read(name, locking = nil)
        @connection.select_value("SELECT token FROM ticketing_fence WHERE name = #{literal(name)} #{locking}", "Ticketing::Fence").to_i
      end
    end

    class SQLite < Table # :nodoc:
      DEFINITION = "(name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID"
    end

    class PostgreSQL < Table # :nodoc:
      DEFINITION = "(name bytea PRIMARY KEY, token bigint NOT NULL)"

      # current_setting is NULL for a setting that this version lacks, and 0 means no limit.
      def limit(seconds)
        timeout = "'#{(seconds * 1000).ceil}ms'"
        execute(<<~SQL)
          SELECT set_config(name, #{timeout}, true)
          FROM unnest(ARRAY['idle_in_transaction_session_timeout', 'statement_timeout', 'transaction_timeout']) AS name
          WHERE current_setting(name, true)::interval NOT BETWEEN '1ms' AND #{timeout}
        SQL
      end

      private

      def literal(name) = "decode('#{name.unpack1("H*")}', 'hex')"
    end

    # MySQL and MariaDB. Each key has a second row that counts the transactions which left its token unchanged.
    class MySQL < Table # :nodoc:
      DEFINITION = "(name varbinary(128) PRIMARY KEY, token bigint NOT NULL) ENGINE = InnoDB"

      def lock(key)
        [key, revision(key)].each { |name| insert(name, "ON DUPLICATE KEY UPDATE token = token") }
        read(key, "FOR UPDATE")
      end

      def repeat(key) = insert(revision(key), "ON DUPLICATE KEY UPDATE token = token + 1")
      def outdated?(key) = [key, revision(key)].any? { |name| read(name) != read(name, "FOR UPDATE") }

      # The setting outlives the transaction, so this object enrols as one of its records in order to restore it.
      def limit(seconds)
        @connection.add_transaction_record(self)
        execute("SET @ticketing_wait_timeout = COALESCE(@ticketing_wait_timeout, @@wait_timeout), " \
                "SESSION wait_timeout = CAST(LEAST(@@wait_timeout, #{seconds.ceil}) AS UNSIGNED)")
      end

      def trigger_transactional_callbacks? = true
      def before_committed!; end
      def committed!(**) = restore
      def rolledback!(**) = restore

      private

      # 0xFF occurs in no UTF-8 key.
      def revision(key) = "\xFF".b + OpenSSL::Digest::SHA256.digest(key)

      def restore
        return @connection.add_transaction_record(self) if @connection.transaction_open? # row locks outlive a savepoint

        execute("SET SESSION wait_timeout = CAST(COALESCE(@ticketing_wait_timeout, @@wait_timeout) AS UNSIGNED), " \
                "@ticketing_wait_timeout = NULL")
      rescue ActiveRecord::ActiveRecordError
        nil # the setting ended with the connection
      end
    end
  end
end

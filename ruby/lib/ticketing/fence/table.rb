# frozen_string_literal: true

module Ticketing
  module Fence
    # The table ticketing_fence on one connection, shared with the Go and Python clients. It has no model, because loading a
    # model's schema opens a snapshot on MySQL.
    #
    # A fence calls #enter, then +lock+, which locks the rows of a Claim and returns each as a Row, and then +store+ with those rows.
    # The number of round trips does not depend on the number of keys.
    class Table # :nodoc:
      # What a holder asks of the fence. +keys+ are in the order in which to lock them.
      Claim = Struct.new(:keys, :token, :once, :check_snapshot, keyword_init: true)
      # The token that is stored for a key, and whether the transaction's snapshot hides a commit on that key.
      Row = Struct.new(:key, :token, :outdated)
      NARROW_COLUMN = "ticketing_fence.token is too small for this token; change the column to bigint"
      # One of these statements fails outside a transaction.
      PROBE = ["SAVEPOINT ticketing_fence", "RELEASE SAVEPOINT ticketing_fence"].freeze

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

      # Applies #limit. Raises TransactionLost if the database has ended the transaction without ActiveRecord's knowledge.
      def enter(seconds)
        return if limit_if_open(seconds)

        raise TransactionLost, "the transaction ended or failed before the fence; retry it", cause: @failure
      end

      # Sets a mark that ends with the transaction.
      def mark(name) = execute("SAVEPOINT #{name}")

      # Removes a mark, and fails if it has ended.
      def unmark(name) = execute("RELEASE SAVEPOINT #{name}")

      # Keeps the session's later transactions from writing, where that is possible.
      def forbid_later_writes; end

      # Undoes #forbid_later_writes.
      def allow_later_writes; end

      # Whether only a locking read is sure to see the last commit.
      def snapshot_reads? = false

      # Makes the database abort the transaction after so many idle seconds, unless a stricter limit applies.
      def limit(_seconds); end

      # Undoes what #limit did to the session, once the outermost transaction has ended. +abandoned+ means without a commit.
      def restore(abandoned:); end

      # Takes the place of a #restore that an interrupt has prevented.
      def discard_session = @connection.ticketing_fenced = false

      # Lets the block's locking reads wait for other transactions without failing. Call it after +lock+.
      def without_snapshot_isolation = yield

      private

      def execute(sql) = @connection.execute(sql, "Ticketing::Fence")
      def select_rows(sql) = @connection.uncached { @connection.select_rows(sql, "Ticketing::Fence") }
      def literal(name) = "x'#{name.unpack1("H*")}'"
      def token_query(name) = "SELECT token FROM ticketing_fence WHERE name = #{literal(name)}"
      def read(key) = Row.new(key, select_rows(token_query(key)).dig(0, 0).to_i, false)

      def succeeds?(*statements)
        statements.each { |sql| execute(sql) }
        true
      rescue ActiveRecord::StatementInvalid, ActiveRecord::ConnectionNotEstablished => error
        raise unless error in DatabaseFailure

        @failure = error
        false
      end
    end

    # SQLite fails a write from an outdated snapshot itself, and has no round trips to save.
    class SQLite < Table # :nodoc:
      DEFINITION = "(name BLOB PRIMARY KEY, token INTEGER NOT NULL) WITHOUT ROWID"

      def lock(claim)
        claim.keys.map do |key|
          execute("INSERT INTO ticketing_fence (name, token) VALUES (#{literal(key)}, 0) ON CONFLICT (name) DO NOTHING")
          read(key)
        end
      end

      def store(claim, rows)
        rows.each { |row| execute("UPDATE ticketing_fence SET token = #{Integer(claim.token)} WHERE name = #{literal(row.key)}") }
      end

      private

      # A savepoint would begin a transaction here. BEGIN succeeds only outside one, and ActiveRecord's rollback then ends it.
      def limit_if_open(_seconds) = !succeeds?("BEGIN")
    end

    # PostgreSQL fails a write from an outdated snapshot itself, so a conditional upsert is the whole fence.
    # Each SELECT says FOR UPDATE, even without a table, or Pgpool-II may send it to a standby.
    class PostgreSQL < Table # :nodoc:
      DEFINITION = "(name bytea PRIMARY KEY, token bigint NOT NULL)"
      # The setting has 32 bits.
      MAX_IDLE_MILLISECONDS = 2**31 - 1
      EARLY_COMMIT = "only the fence may commit this transaction"

      # A commit evaluates this cursor, and fails. random() keeps the planner from evaluating it.
      def mark(name) = execute("DECLARE #{name} CURSOR WITH HOLD FOR SELECT ('#{EARLY_COMMIT}' || left(random()::text, 0))::int")

      def unmark(name) = execute("CLOSE #{name}")

      # A setting would end with the transaction, so EarlyEnd refuses the statements instead.
      def forbid_later_writes = @connection.ticketing_phase = :open

      # Already stores the token where the claim may pass, and returns only the other rows. A row is rewritten even if its token
      # stays, so that older snapshots conflict with it.
      def lock(claim)
        token = Integer(claim.token)
        wanted = claim.keys.each_with_index.map { |key, index| "(#{index}, #{literal(key)})" }
        rejected = select_rows(<<~SQL)
          WITH wanted (position, name) AS (VALUES #{wanted.join(", ")}), raised AS (
            INSERT INTO ticketing_fence AS f (name, token) SELECT name, #{token} FROM wanted ORDER BY position
            ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE f.token <= #{claim.once ? token - 1 : token} RETURNING name
          )
          SELECT position FROM wanted WHERE name NOT IN (SELECT name FROM raised) ORDER BY position LIMIT 1
        SQL
        rejected.flatten.map { |index| read(claim.keys.fetch(Integer(index))) }
      end

      def store(_claim, rows)
        raise InvalidInput, "the database ignored a write to ticketing_fence; remove the trigger or rule on it" unless rows.empty?
      end

      def limit(seconds) = execute(limit_statement(seconds))

      private

      def limit_if_open(seconds) = succeeds?([*PROBE, limit_statement(seconds)].join("; "))
      def literal(name) = "decode('#{name.unpack1("H*")}', 'hex')"
      def token_query(name) = "#{super} FOR UPDATE"

      # A timeout of 0 means no limit.
      def limit_statement(seconds)
        timeout = "'#{[seconds * 1000, MAX_IDLE_MILLISECONDS].min.ceil}ms'"
        <<~SQL
          SELECT set_config('idle_in_transaction_session_timeout', #{timeout}, true)
          WHERE current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN '1ms' AND #{timeout} FOR UPDATE
        SQL
      end
    end
  end
end

# frozen_string_literal: true

require_relative "pause"

module Ticketing
  module Fence
    # The connection on which the fence reads a row without the fenced transaction's own writes. It is not taken from the pool,
    # which waiting buyers may have exhausted.
    class SecondConnection # :nodoc:
      # The connection did not answer in time, now or recently.
      class Busy < StandardError; end

      # A row as other transactions see it. +of_tenant+ means that the program has chosen the schema, with search_path or USE.
      Committed = Struct.new(:row, :of_tenant)
      # +namespace+ selects where a connection looks for tables, and +follow+ the statement that makes another look there. The
      # +settings+ end a read that nobody waits for any longer.
      Statements = Struct.new(:namespace, :follow, :settings)

      # The connection may wait for the fenced transaction: for its place in a full pooler, or for its table lock. The database
      # cannot see that deadlock, because the fenced transaction waits in the client.
      WAIT_SECONDS = 1

      POSTGRESQL = Statements.new(
        "SELECT concat(current_database(), current_schemas(false))",
        "SELECT concat('SELECT set_config(''search_path'', ', quote_literal(current_setting('search_path')), ', true)')",
        ["SET LOCAL lock_timeout = '#{2 * WAIT_SECONDS}s'"]
      )
      MYSQL = Statements.new(
        "SELECT DATABASE()",
        "SELECT concat('USE `', replace(DATABASE(), '`', '``'), '`')",
        ["SET SESSION lock_wait_timeout = #{2 * WAIT_SECONDS}", "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED"]
      )

      @pauses = {}

      class << self
        # The Pause of each pool.
        attr_reader :pauses
      end

      def initialize(fenced)
        @fenced = fenced
        @pool = fenced.pool
        @statements = case fenced.adapter_name
                      when /postg/i then POSTGRESQL
                      when /mysql|trilogy/i then MYSQL
                      end
      end

      # Returns the query's first row, or nil if the connection fails or sees none. Raises Busy if it does not answer in time.
      def read(query)
        pause = self.class.pauses[@pool] ||= Pause.new
        raise Busy if pause.on?(now)

        @namespace = @statements && value(@fenced, @statements.namespace)
        @follow = @statements && value(@fenced, @statements.follow)
        # No driver's own timeout covers a pooler's queue. A late thread ends when the database or the pooler answers.
        reader = Thread.new { connect_and_read(query) }
        return reader.value if reader.join(WAIT_SECONDS)

        pause.note_timeout(now, reader)
        raise Busy
      end

      private

      def connect_and_read(query)
        second = @pool.send(:new_connection)
        return read_on(second, query) unless @statements.equal?(POSTGRESQL)

        second.transaction { read_on(second, query) } # behind a pooler, a setting lasts only for a transaction
      rescue ActiveRecord::ActiveRecordError
        nil
      ensure
        second&.disconnect!
      end

      def read_on(second, query)
        @statements&.settings&.each { |setting| second.execute(setting, "Ticketing::Fence") }
        of_tenant = !same_tables?(second)
        second.execute(@follow, "Ticketing::Fence") if of_tenant && @follow
        return if of_tenant && !same_tables?(second)

        row = second.select_rows(query, "Ticketing::Fence").first
        row && Committed.new(row, of_tenant)
      end

      def same_tables?(second) = @statements.nil? || value(second, @statements.namespace) == @namespace
      def value(connection, query) = connection.uncached { connection.select_value(query, "Ticketing::Fence") }
      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end
  end
end

# frozen_string_literal: true

module Fencing
  # Real failures of a connection to a database server. The model's pool supplies the rivals.
  class Faults
    # InnoDB ends the lighter transaction of a deadlock, so the rival first inserts this many rows.
    ROWS = 200

    def self.create_tables(connection)
      %i[baits ballast].each { |table| connection.create_table(table) { |columns| columns.integer :value } }
      connection.execute(fill("baits"))
    end

    def self.fill(table) = "INSERT INTO #{table} (value) VALUES #{(["(0)"] * ROWS).join(", ")}"

    def initialize(model)
      @pool = model.connection_pool
      @rivals = []
      @is_postgresql = @pool.db_config.adapter == "postgresql"
    end

    # Makes the connection the victim of a deadlock as soon as it wants the row that the query selects.
    def deadlock_at(connection, query)
      bait = "SELECT * FROM baits WHERE id = #{@rivals.size + 1} FOR UPDATE"
      connection.execute("SET LOCAL deadlock_timeout = '1ms'") if @is_postgresql
      connection.execute(bait)
      sessions = Queue.new
      @rivals << Thread.new { compete("#{query} FOR UPDATE", bait, sessions) }
      session = sessions.pop
      # PostgreSQL looks for a deadlock only once, so the victim must close the cycle.
      poll { !@rivals.last.alive? || ask("SELECT 1 FROM pg_locks WHERE pid = #{session} AND NOT granted") } if @is_postgresql
    end

    # Raises a real ActiveRecord::Deadlocked.
    def deadlock(connection)
      query = "SELECT * FROM baits WHERE id = #{ROWS - @rivals.size}"
      deadlock_at(connection, query)
      connection.execute("#{query} FOR UPDATE")
    end

    # Has the server end the connection's session, and waits until it is gone.
    def disconnect(connection)
      session = session_of(connection)
      return unless session

      ask(@is_postgresql ? "SELECT pg_terminate_backend(#{session})" : "KILL #{session}") unless gone?(session)
      poll { gone?(session) }
    end

    # Waits until the server has ended the connection's session by itself.
    def await_disconnect(connection)
      session = session_of(connection)
      poll { gone?(session) }
    end

    # Waits for the rivals, which end with the victim's transaction at the latest.
    def close = @rivals.each(&:join).clear

    private

    def compete(lock, bait, sessions)
      @pool.with_connection do |rival|
        rival.transaction do
          rival.execute(@is_postgresql ? "SET LOCAL deadlock_timeout = '1h'" : Faults.fill("ballast"))
          rival.execute(lock)
          sessions << session_of(rival)
          rival.execute(bait)
        end
      end
    end

    # A statement would change the transaction, and so would +raw_connection+. There is no session after a failure.
    def session_of(connection)
      driver = connection.instance_variable_get(:@raw_connection) || connection.instance_variable_get(:@connection)
      @is_postgresql ? driver&.backend_pid : driver&.thread_id
    rescue StandardError
      nil
    end

    def gone?(session)
      sessions = @is_postgresql ? "pg_stat_activity WHERE pid" : "information_schema.processlist WHERE id"
      !ask("SELECT 1 FROM #{sessions} = #{session}")
    end

    def ask(query) = Thread.new { @pool.with_connection { |connection| connection.execute(query)&.first } }.value

    def poll
      sleep 0.001 until yield
    end
  end
end

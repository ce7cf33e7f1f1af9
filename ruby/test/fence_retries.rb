# frozen_string_literal: true

module Fencing
  # What a retry finds after a real deadlock or a lost connection.
  module Retries
    # Ends the connection before one statement of the current thread.
    class Cut
      attr_reader :statement

      def initialize(faults, number)
        @faults = faults
        @left = number
        @thread = Thread.current
      end

      def during
        subscriber = ActiveSupport::Notifications.subscribe("sql.active_record", self)
        yield
      ensure
        ActiveSupport::Notifications.unsubscribe(subscriber)
      end

      def start(_name, _id, payload)
        return unless Thread.current == @thread

        @left -= 1
        return unless @left.zero?

        @statement = payload[:sql]
        @faults.disconnect(payload[:connection])
      end

      def finish(_name, _id, _payload); end
    end

    def test_the_readme_retries_a_connection_that_is_lost_at_any_statement
      with_each_reconnect_setting do
        statements = (1..).lazy.map { |number| sell_with_a_cut(number) }.take_while(&:itself).to_a
        assert_empty %w[BEGIN UPDATE COMMIT] - statements.map { |sql| sql[/\w+/] }
      end
    end

    def test_the_readme_retries_after_the_idle_limit
      shortest_limit = postgresql? ? "SET LOCAL idle_in_transaction_session_timeout = '1ms'" : "SET wait_timeout = 1"
      idle = lambda do
        connection.execute(shortest_limit)
        faults.await_disconnect(connection)
        sell
      end
      seat = failing_seat([idle])
      sell_as_printed(seat)
      assert_equal "buyer", elsewhere { @seats.find(seat.id).sold_to }.value
    end

    # ActiveRecord 6.1 discards the connection after every deadlock, also without the fence.
    if ActiveRecord::VERSION::MAJOR > 6
      def test_the_readmes_retry_of_a_deadlock_keeps_the_session
        with_each_reconnect_setting do
          assert_keeps_the_session { sell_as_printed(failing_seat([-> { deadlock }])) }
        end
      end

      def test_a_deadlock_in_a_fenced_savepoint_keeps_the_session
        with_each_reconnect_setting do
          assert_keeps_the_session do
            assert_raises(ActiveRecord::Deadlocked) do
              @seats.transaction { sell && @seats.transaction(requires_new: true) { guard(holder(1)) || deadlock } }
            end
          end
        end
      end
    end

    private

    def with_each_reconnect_setting
      configuration = @seats.connection_db_config.configuration_hash
      (postgresql? ? [false] : [false, true]).each do |reconnect|
        @seats = Fencing.const_set("Seat_#{kind}_#{reconnect}_#{name}", Class.new(ActiveRecord::Base))
        @seats.table_name = "seats"
        @seats.establish_connection(configuration.merge(reconnect: reconnect))
        yield
      ensure
        faults.close
        @faults = nil
        @seats.remove_connection
      end
    end

    # Returns the statement that found the connection lost, or nil if the sale has fewer.
    def sell_with_a_cut(number)
      connection.verify!
      seat = @seats.create!
      cut = Cut.new(faults, number)
      cut.during { sell_as_printed(seat) }
      assert_equal "buyer", elsewhere { @seats.find(seat.id).sold_to }.value, cut.statement
      cut.statement
    end

    # A session has state, such as the database of a tenant.
    def assert_keeps_the_session
      query = postgresql? ? "SELECT pg_backend_pid()" : "SELECT CONNECTION_ID()"
      before = connection.select_value(query)
      yield
      assert_equal before, connection.select_value(query)
    end
  end
end

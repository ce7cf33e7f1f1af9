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

    def test_the_readme_retries_a_connection_that_is_lost_before_the_commit
      with_each_reconnect_setting do
        outcomes = at_each_statement { |cut| sell_with_a_cut(cut) }
        before_commit = outcomes.take_while { |statement, _| statement != "COMMIT" }
        assert_empty %w[BEGIN UPDATE] - before_commit.map { |statement, _| statement[/\w+/] }
        assert_equal [:sold], before_commit.map(&:last).uniq
        assert_equal :failed, outcomes.to_h.fetch("COMMIT")
      end
    end

    def test_a_lost_connection_neither_splits_nor_repeats_an_order
      with_each_reconnect_setting do
        statements = at_each_statement { |cut| order_with_a_cut(cut) }.map(&:first)
        assert_empty ["SELECT 'touch'", "COMMIT", "SELECT 'mail'"] - statements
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

    # Yields a cut for each statement of a sale, and returns the statements with the block's results.
    def at_each_statement
      runs = (1..).lazy.map do |number|
        connection.verify!
        cut = Cut.new(faults, number)
        result = yield cut
        [cut.statement, result]
      end
      # A delay at the fence would add a statement to one run, and the next run's cut would then skip one.
      Ticketing::Fence.stub(:remaining, PATIENCE) { runs.take_while(&:first).to_a }
    end

    def outcome_of(cut, &)
      cut.during(&)
      :sold
    rescue ActiveRecord::ActiveRecordError
      :failed
    end

    def sell_with_a_cut(cut)
      seat = @seats.create!.tap { seat_orders.create! } # loads the schemas before the statements are counted
      outcome = outcome_of(cut) { sell_as_printed(seat) }
      assert_equal "buyer", elsewhere { @seats.find(seat.id).sold_to }.value, cut.statement if outcome == :sold
      outcome
    end

    # Sells a standing ticket, which no seat protects from a repeat. Its order is built before the sale.
    def order_with_a_cut(cut)
      seat = @seats.create!
      @order = new_order("order #{seat.id}")
      sale = readme_sale.sub(/Order\.create!.*?sold_to: buyer\)/m, "@seats.create!(sold_to: 'ticket #{seat.id}') && @order.save!")
      outcome = outcome_of(cut) { sell_as_printed(seat, sale) }
      stored = elsewhere { %w[ticket order].map { |row| @seats.where(sold_to: "#{row} #{seat.id}").count } }.value
      assert_includes [[:sold, 1, 1], [:failed, 1, 1], [:failed, 0, 0]], [outcome, *stored], cut.statement
    end

    def new_order(name)
      orders = Class.new(@seats) do
        before_commit { self.class.connection.execute("SELECT 'touch'") }
        after_commit { self.class.connection.execute("SELECT 'mail'") }
      end
      orders.new(sold_to: name)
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

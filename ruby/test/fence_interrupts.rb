# frozen_string_literal: true

require "timeout"

module Fencing
  # Interrupts a transaction at each statement in turn, from its fence on, and just after its commit.
  module Interrupts
    # The methods of the adapters that send a statement, inside ActiveRecord's translation of errors.
    STEPS = [%i[b_call log], %i[b_call raw_execute], %i[call ticketing_settle]].freeze

    # ActiveRecord wraps it like an error of the driver.
    def test_an_interrupt_in_any_statement_reaches_the_program
      each_interrupted_sale(-> { raise ZeroDivisionError }) do |error|
        assert_kind_of ZeroDivisionError, error.cause || error
      end
    end

    # That is how Timeout ends a block in Ruby 3.1.
    def test_a_throw_in_any_statement_becomes_a_timeout
      each_interrupted_sale(-> { throw :expired }) { |error| assert_kind_of ::Timeout::Error, error }
    end

    # The savepoint is gone, so ActiveRecord fails to roll back to it, and runs none of the nested transaction's callbacks.
    def test_an_interrupt_just_after_a_nested_commit_restores_the_session
      @seat = @seats.create!
      trace = TracePoint.new(:return) { |point| raise ZeroDivisionError if point.method_id == :release_savepoint }
      assert_raises(ActiveRecord::StatementInvalid) do
        @seats.transaction do
          @seats.count # from 7.1 on, a first nested transaction has no savepoint
          trace.enable(target_thread: Thread.current) do
            @seats.transaction(requires_new: true) { guard(holder(1)) }
          end
        end
      end
      check_aftermath(holder(1), "release")
    end

    # A deferred +touch+ of a parent record runs there, and can wait for its row.
    def test_a_throw_just_before_the_commit_rolls_back
      @seat = @seats.create!
      @seat.define_singleton_method(:before_committed!) { throw :expired }
      assert_raises(::Timeout::Error) do
        catch(:expired) { sell_before_the_fence(holder(1), "buyer") { nil } }
      end
      @seat = @seats.find(@seat.id)
      assert_nil @seat.sold_to
      check_aftermath(holder(1), "before the commit")
    end

    def test_without_an_interrupt_the_session_is_kept
      before = connection
      @seats.transaction { @seats.transaction(requires_new: true) { guard(holder(2)) } }
      assert_raises(Fence::Stale) { guard(holder(1)) }
      assert_same before, connection
    end

    private

    def each_interrupted_sale(interrupt)
      [nil, "buyer"].each do |buyer| # without a buyer, the fence has no record, and sends the BEGIN
        (1..).each do |nth|
          @seat = @seats.create!
          holder = holder(1, ["#{name}-#{@seat.id}"])
          error = sell_interrupted(holder, buyer, nth, interrupt)
          break assert_operator(nth, :>, 3, "too few statements were interrupted") unless error

          yield error
          check_aftermath(holder, nth)
        end
      end
    end

    # Returns the error that the program gets, or nil if there are too few statements.
    def sell_interrupted(holder, buyer, nth, interrupt)
      connection.reconnect!
      trace = TracePoint.new(:b_call, :call) do |point|
        interrupt.call if STEPS.include?([point.event, point.method_id]) && (nth -= 1).zero?
      end
      catch(:expired) { sell_before_the_fence(holder, buyer) { trace.enable(target_thread: Thread.current) } }
      assert_predicate nth, :positive?, "no error reached the program"
      nil
    rescue StandardError => error
      error
    ensure
      trace&.disable
    end

    def sell_before_the_fence(holder, buyer)
      @seats.transaction do
        @seat.update!(sold_to: buyer) if buyer
        yield
        Fence.guard(holder, *(@seat if buyer), connection: connection)
      end
    end

    def check_aftermath(holder, nth)
      is_sold = @seat.reload.sold_to
      @seat.update_columns(sold_to: "next")
      assert_equal "next", elsewhere { @seats.find(@seat.id).sold_to }.value, "step #{nth}: a later write was not committed"
      @seats.transaction { refute connection.try(:ticketing_fenced?), "step #{nth}: a later transaction counts as fenced" }
      assert_raises(Fence::Repeated, "step #{nth}: the sale was committed without its token") { once(holder) } if is_sold
    end
  end
end

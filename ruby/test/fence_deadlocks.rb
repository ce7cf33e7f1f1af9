# frozen_string_literal: true

module Fencing
  # Checkouts that rescue a real deadlock inside their transaction. On MySQL, it has undone all their earlier writes.
  module Deadlocks
    def test_a_sale_that_is_retried_in_a_savepoint_keeps_its_order
      assert_whole_or_nothing do |order|
        order.call
        fail_in_savepoints(1) { guard(holder(1)) || deadlock }
        @seats.transaction(requires_new: true) { guard(holder(1)) || sell }
      end
    end

    def test_a_sale_that_is_retried_at_the_fence_keeps_its_order
      guard(holder(1))
      assert_whole_or_nothing do |order|
        order.call
        faults.deadlock_at(connection, "SELECT * FROM ticketing_fence WHERE name = '#{name}'")
        assert_raises(ActiveRecord::Deadlocked) { guard(holder(1)) }
        swallow { guard(holder(1, ["#{name}-again"])) || sell }
      end
    end

    def test_a_fence_in_a_savepoint_after_a_deadlock_commits_nothing
      assert_whole_or_nothing do |order|
        guard(holder(1))
        swallow { deadlock }
        swallow { @seats.transaction(requires_new: true) { guard(holder(1)) || sell } }
        swallow(&order) # PostgreSQL rejects it
      end
    end

    def test_a_deadlock_at_any_depth_leaves_no_part
      %i[outside inside].product([1, 2]).each do |fence, depth|
        assert_whole_or_nothing do |order|
          order.call
          guard(holder(1)) if fence == :outside
          fail_in_savepoints(depth) { (guard(holder(1)) if fence == :inside) || deadlock }
          swallow { sell }
        end
        guard(holder(1)) # the retry
      end
    end

    def test_callbacks_can_write_after_a_deadlock_in_a_savepoint
      seats = @seats
      @seat.define_singleton_method(:rolledback!) { |**| seats.where(id: id).update_all(sold_to: "callback") }
      assert_raises(ActiveRecord::Deadlocked) do
        @seats.transaction do
          guard(holder(1))
          @seat.update!(sold_to: "buyer")
          @seats.transaction(requires_new: true) { deadlock }
        end
      end
      assert_equal "callback", @seat.reload.sold_to
    end

    def test_a_program_may_go_on_after_a_stale_token
      guard(holder(2))
      [false, true].each do |nested|
        @seat = @seats.create!
        @seats.transaction do
          assert_raises(Fence::Stale) { @seats.transaction(requires_new: nested) { guard(holder(1)) } }
          assert_raises(Fence::Expired) { @seats.transaction(requires_new: nested) { guard(holder(3, remaining: 0)) } }
          sell
        end
        assert @seat.reload.sold_to
      end
    end

    private

    # The block sells the seat, and is given a way to store the order.
    def assert_whole_or_nothing
      @seat = @seats.create!
      status = "order-#{@seat.id}"
      has_committed = commits? { yield -> { orders.create!(status: status) } }
      faults.close
      stored = elsewhere { [@seats.find(@seat.id).sold_to.present?, orders.exists?(status: status)] }.value
      assert_equal [has_committed] * 2, stored
    end

    # A deadlock must not surface as any other error, such as a lost connection.
    def commits?(&)
      @seats.transaction(&)
      true
    rescue Fence::TransactionLost, ActiveRecord::TransactionRollbackError
      false
    end
  end
end

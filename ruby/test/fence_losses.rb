# frozen_string_literal: true

module Fencing
  # Whether a lost lease fails a block that has used the fence, and what a token column of 32 bits does.
  module Losses
    LONG_TOKEN = 1_799_136_000_000_000

    def test_only_the_commit_of_the_last_fence_lets_a_block_outlive_its_lease
      daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))
      client = keep(Ticketing::ReservationClient.new(daemon.listener("http"), logger: Said.new))
      fenced_works.each do |title, (work, stands)|
        block = lambda do |held|
          work.call(held)
          held.record_ending(Ticketing::Call.new("DELETE", "/").tap { _1.ended = :removed })
          :finished
        end
        hold = -> { client.hold(keys: "#{name}-#{title}", lease: 900, &block) }
        stands ? assert_equal(:finished, hold.call, title) : assert_raises(Ticketing::Lost, title.to_s, &hold)
      end
    end

    def test_a_column_of_32_bits_names_its_cure
      return assert_nil(guard(holder(LONG_TOKEN))) if kind == "sqlite" # its integers have 64 bits

      with_narrow_column do
        assert_match(/bigint/, assert_raises(Ticketing::InvalidInput) { guard(holder(LONG_TOKEN)) }.message)
        next if postgresql?

        connection.execute("SET SESSION sql_mode = ''")
        guard(holder(LONG_TOKEN + 1))
        assert_match(/bigint/, assert_raises(Ticketing::InvalidInput) { guard(holder(LONG_TOKEN)) }.message)
      end
    end

    private

    # Maps a title to some work, and to whether that lets its block stand.
    def fenced_works
      fence = ->(held) { Fence.guard(held, connection: connection) }
      undone = ->(held) { @seats.transaction(requires_new: true) { fence.call(held) || raise(ActiveRecord::Rollback) } }
      {
        committed: [->(held) { guard(held) }, true],
        nested: [->(held) { @seats.transaction { @seats.transaction(requires_new: true) { fence.call(held) } } }, true],
        failing_callback: [->(held) { commit_with_a_failing_callback(held) }, true],
        after_a_rollback: [->(held) { undone.call(held) || guard(held) }, true],
        rolled_back: [undone, false],
        second_rolled_back: [->(held) { guard(held) || undone.call(held) }, false],
        savepoint_rolled_back: [->(held) { @seats.transaction { undone.call(held) } }, false],
        outer_rolled_back: [->(held) { @seats.transaction { commit_inside_and_roll_back { fence.call(held) } } }, false],
        rescued_stale: [->(held) { guard(holder(held.token + 1, held.keys)) || commit_after_stale(held) }, false]
      }
    end

    def commit_inside_and_roll_back(&)
      @seats.transaction(requires_new: true, &)
      raise ActiveRecord::Rollback
    end

    def commit_with_a_failing_callback(held)
      seat = @seats.create!
      seat.define_singleton_method(:committed!) { |**| raise IOError, "no mail" } # as an after_commit callback does
      assert_raises(IOError) do
        @seats.transaction do
          Fence.guard(held, seat)
          seat.update!(sold_to: "buyer")
        end
      end
    end

    def commit_after_stale(held) = @seats.transaction { assert_raises(Fence::Stale) { Fence.guard(held, connection: connection) } }

    def with_narrow_column
      connection.execute("DELETE FROM ticketing_fence")
      connection.change_column(:ticketing_fence, :token, :integer)
      yield
    ensure
      connection.change_column(:ticketing_fence, :token, :bigint)
      connection.reconnect! # resets the SQL mode
    end
  end
end

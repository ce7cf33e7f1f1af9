# frozen_string_literal: true

module Fencing
  # What a thread that is killed in its commit leaves on its connection.
  module Kills
    def test_only_mysql_discards_the_session_of_a_thread_that_is_killed_in_its_commit
      used = kill_in_commit { guard(holder(1)) }
      assert_equal %w[mariadb mysql].include?(kind), !@seats.connection_pool.connections.include?(used)
      return unless @seats.connection_pool.connections.include?(used)

      used.transaction { refute_predicate used, :ticketing_fenced?, "the connection's next transaction counts as fenced" }
    end

    # Otherwise they would explain another transaction's change, and hide a lost update.
    def test_the_updates_of_a_thread_that_is_killed_in_its_commit_do_not_count_for_the_next_fence
      used = kill_in_commit do |own|
        own.transaction do
          Fence.guard(holder(1), connection: own)
          own.execute("UPDATE #{@seats.table_name} SET id = id WHERE id = 0")
        end
      end
      assert used.ticketing_updated?(@seats.table_name, ["id"], 0)
      return unless @seats.connection_pool.connections.include?(used) # MySQL discards it

      used.transaction do
        Fence.guard(holder(2), connection: used)
        refute used.ticketing_updated?(@seats.table_name, ["id"], 0)
      end
    end

    private

    # Runs the block in a thread that is killed just after its commit, and returns that thread's connection.
    def kill_in_commit
      trace = TracePoint.new(:call) { |point| Thread.current.kill if point.defined_class == Fence::Scope && point.method_id == :committed }
      used = nil
      elsewhere do |own|
        used = own
        trace.enable(target_thread: Thread.current) { yield own }
      end.join
      used
    end
  end
end

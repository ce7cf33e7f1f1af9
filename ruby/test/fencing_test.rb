# frozen_string_literal: true

require_relative "support"
require "active_record"

# The fence on real databases, which scripts/database starts. Each class has its own server and models.
module Fencing
  Fence = Ticketing::Fence
  Holder = Struct.new(:keys, :token, :remaining)

  # Returns the model of seats, on a database of this kind.
  def self.seats(kind)
    (@seats ||= {})[kind] ||= const_set("#{kind.capitalize}Seat", Class.new(ActiveRecord::Base)).tap do |model|
      model.table_name = "seats"
      model.establish_connection(start(kind))
      model.connection.create_table(:seats) { |table| table.string :sold_to }
      2.times { Fence.create_table(connection: model.connection) }
    end
  end

  def self.start(kind)
    if kind == "sqlite"
      folder = Dir.mktmpdir("ticketing-fencing-")
      Minitest.after_run { FileUtils.remove_entry(folder) }
      return {adapter: "sqlite3", database: "#{folder}/seats", timeout: 5000}
    end
    server = IO.popen(["#{Programs::ROOT}/scripts/database", "start", kind], "r+")
    Minitest.after_run { server.close }
    (server.gets or raise "#{kind} did not start").chomp.sub(/\Amysql:/, "mysql2:")
  end

  def setup
    @seats = Fencing.seats(kind)
    @seat = @seats.create!
  end

  def connection = @seats.connection
  def holder(token, keys = [name], remaining: 60) = Holder.new(keys, token, remaining)
  def guard(holder) = @seats.transaction { Fence.guard(holder, connection: connection) }
  def once(holder) = @seats.transaction { Fence.pass(holder, connection: connection) }
  def elsewhere(&) = in_thread { @seats.connection_pool.with_connection(&) }

  # Returns whether the buyer got the seat.
  def buy(holder, buyer)
    seat = @seats.find(@seat.id)
    @seats.transaction do
      Fence.guard(holder, seat)
      yield if block_given?
      seat.sold_to.nil? && seat.update!(sold_to: buyer)
    end
  end

  def test_a_holder_commits_until_a_later_one_has
    2.times { guard(holder(5)) }
    assert_raises(Fence::Repeated) { once(holder(5)) }
    once(holder(6))
    assert_instance_of Fence::Stale, assert_raises(Fence::Stale) { buy(holder(5), "late") }
    assert_nil @seat.reload.sold_to
  end

  def test_every_key_of_a_set_is_fenced
    guard(holder(5, %w[set-b set-c]))
    assert_equal "set-c", assert_raises(Fence::Stale) { guard(holder(4, %w[set-c set-a])) }.key
    once(holder(1, %w[set-a]))
  end

  def test_keys_are_bytes
    ["k", "K", "k\0a", "k\0b", "\u00e9", "e\u0301", "';--\\", "x" * 128].each do |key|
      once(holder(2**63 - 1, [key]))
      assert_raises(Fence::Repeated) { once(holder(2**63 - 1, [key])) }
    end
  end

  def test_misuse_is_rejected
    assert_raises(Ticketing::InvalidInput) { Fence.guard(holder(1), @seat) }
    [nil, 0, 2**63].each { |token| assert_raises(Ticketing::InvalidInput) { guard(holder(token)) } }
    assert_raises(Fence::Expired) { guard(holder(1, remaining: 0)) }
    @seat.sold_to = "unsaved"
    assert_raises(Ticketing::InvalidInput) { @seats.transaction { Fence.guard(holder(1), @seat) } }
  end

  def test_the_query_cache_hides_no_sale
    @seats.cache do
      assert_nil @seats.where(id: @seat.id).pick(:sold_to)
      assert elsewhere { buy(holder(1), "first") }.value
      guard(holder(2))
      assert_equal "first", @seats.where(id: @seat.id).pick(:sold_to)
      refute buy(holder(2), "second")
    end
  end

  # For databases with a server.
  module Concurrent
    def test_an_outer_transaction_with_an_older_snapshot_sees_the_sale
      @seats.transaction do
        @seats.count
        assert elsewhere { buy(holder(1), "first") }.value
        refute buy(holder(2), "second")
      end
    end

    def test_a_late_commit_is_seen_at_the_first_sale_of_a_process
      second = nil
      sold = buy(holder(1), "first") do
        connection.schema_cache.clear!
        second = elsewhere { buy(holder(2), "second") }
        wait_until("second buyer at the fence") { second.backtrace_locations.any? { _1.base_label == "insert" } }
      end
      assert_equal [true, false], [sold, second.value]
    end

    def test_a_frozen_holder_does_not_block_its_successor
      assert_raises(ActiveRecord::ActiveRecordError) do
        buy(holder(1, remaining: 1), "frozen") { elsewhere { buy(holder(2), "successor") }.join }
      end
      connection.verify!
      assert_equal "successor", @seat.reload.sold_to
    end

    def test_the_time_limit_is_never_loosened_and_ends_with_the_transaction
      before = idle_limit
      [false, true].each do |rollback|
        @seats.transaction do
          @seats.transaction(requires_new: true) { [50, 40, 60].each { guard(holder(1, remaining: _1)) } }
          assert_equal 40, idle_limit
          raise ActiveRecord::Rollback if rollback
        end
        assert_equal before, idle_limit
      end
    end

    def test_without_records_an_older_snapshot_is_an_error
      2.times do # the second commit repeats the token
        assert_raises(Fence::OutdatedSnapshot, ActiveRecord::SerializationFailure) do
          @seats.transaction(isolation: :repeatable_read) do
            @seats.count
            elsewhere { guard(holder(1)) }.join
            guard(holder(2))
          end
        end
      end
    end

    def idle_limit
      connection.select_value(kind == "postgresql" ? "SHOW idle_in_transaction_session_timeout" : "SELECT @@wait_timeout").to_i
    end
  end

  ENV.fetch("DATABASES", "sqlite").split(/[ ,]+/).each do |kind|
    const_set("#{kind.capitalize}Test", Class.new(Minitest::Test) do
      include Fencing
      include Concurrent unless kind == "sqlite"
      define_method(:kind) { kind }
    end)
  end
end

class FencingExampleTest < Minitest::Test
  parallelize_me!

  # After the example's own sale, one buyer finds a seat free and sleeps until the server has passed its key on.
  def test_the_example_sells_each_seat_once
    env = {"TICKETING_ADDR" => keep(Programs::Daemon.new).address, "DATABASE" => nil}
    output = ruby(<<~'RUBY', File.expand_path("../examples/fencing.rb", __dir__), env: env)
      $VERBOSE = nil
      load $0 = ARGV[0]
      broker = Ticketing::TicketBroker.new(ENV["TICKETING_ADDR"])
      seat = Seat.create!
      begin
        buy(broker, seat.id, "sleeper", lease: 2) { buy(broker, seat.id, "successor") }
      rescue Fence::Stale
        puts "sold to #{seat.reload.sold_to}, #{Sale.where(seat_id: seat.id).count} time"
      end
    RUBY
    assert_equal "Ada: true\nBob: false\nsold to Ada\nsold to successor, 1 time\n", output
  end
end

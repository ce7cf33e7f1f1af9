# frozen_string_literal: true

require_relative "support"

# Load through a cluster whose leader is killed again and again: twice, or for as long as SOAK_SECONDS says. Each call ends
# with a typed result, and what clients believe they held never overlaps.
class ClusterTest < Minitest::Test
  parallelize_me!

  def extensions
    "on"
  end

  # Longer than the servers may take to agree on a leader, on a busy machine too: who can ask nobody at the end of his wait is in doubt.
  def wait
    60
  end

  def test_a_leader_that_dies_again_and_again
    @cluster = keep(Programs::Cluster.new(EXTENSIONS: extensions))
    check_other_addresses
    @broker = broker(@cluster.addresses)
    @held = Queue.new
    @outcomes = Queue.new
    callers = Array.new(12) { |n| Thread.new { call("seat-#{n % 3}") until @ending } }
    till = Ticketing::Clock.now + ENV.fetch("SOAK_SECONDS", 0).to_f
    2.times { strike }
    strike while Ticketing::Clock.now < till
    @ending = true
    callers.each(&:value)
    check_holders
    check_outcomes(Array.new(@outcomes.size) { @outcomes.pop }.tally)
  end

  # One follower's address is enough, and so are names that the members do not advertise.
  def check_other_addresses
    broker(@cluster.addresses).acquire("ready", 60, 250, 0).release
    aliases = @cluster.addresses.map { _1.sub("127.0.0.1", "localhost") }
    [[aliases, true], [aliases, false], [aliases[@cluster.leader - 1], true]].each do |addresses, follow|
      made = broker(addresses, follow_leader: follow)
      5.times { assert_equal :released, made.acquire("free", PATIENCE, 250, 0).release }
      made.close
    end
  end

  def call(key)
    @broker.acquire(key, wait, 4, 1) do |ticket|
      from = Ticketing::Clock.now
      lease_end = from + ticket.remaining
      sleep 0.002
      @held << [key, ticket.token, from, [Ticketing::Clock.now, lease_end].min] if lease_end > from
    end
    @outcomes << :held
  rescue Ticketing::Error => error
    @outcomes << error.class
    sleep 0.02
  end

  def strike
    await_grants
    slot = @cluster.kill_leader
    await_grants
    @cluster.restart(slot)
    sleep 2 if ENV["SOAK_SECONDS"]
  end

  def await_grants
    before = @held.size
    wait_until("grants") { @held.size > before + 50 }
  end

  def check_holders
    Array.new(@held.size) { @held.pop }.group_by(&:first).each_value do |grants|
      grants.sort_by { _1[1] }.each_cons(2) { |one, after| assert_operator one[3], :<=, after[2], "#{one} and #{after}" }
    end
  end

  def check_outcomes(counts)
    puts "#{self.class}: #{counts}" if ENV["SOAK_SECONDS"]
    refute_includes counts, Ticketing::Indeterminate, "two of three nodes live"
  end
end

# The same with strict servers, which leave some callers in doubt.
class StrictClusterTest < ClusterTest
  parallelize_me!

  def extensions
    "off"
  end

  # Leases count from the call.
  def wait
    3
  end

  def check_outcomes(counts)
    puts "#{self.class}: #{counts}" if ENV["SOAK_SECONDS"]
    assert_operator counts[:held], :>, 100
  end
end

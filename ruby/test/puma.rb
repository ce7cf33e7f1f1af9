# frozen_string_literal: true

require_relative "support"
require_relative "certificates"

# Puma's workers take keys over TLS while the leader is killed and new workers are forked: three
# times, or for as long as SOAK_SECONDS says. No call fails, no holds overlap, and no key stays held.
class PumaTest < Minitest::Test
  KEYS = Array.new(24) { |number| "/seat-#{number}" }.freeze

  def test_leader_kills_and_forks
    certificates = keep(Certificates.new)
    @cluster = keep(Programs::Cluster.new(**certificates.settings))
    start_puma(certificates)
    holds = under_load do
      till = Ticketing::Clock.now + ENV.fetch("SOAK_SECONDS", 0).to_f
      3.times { strike }
      strike while Ticketing::Clock.now < till
    end
    check_history(holds)
    check_exit(broker(@cluster.addresses, tls: certificates.authority))
  ensure
    stop_puma
  end

  private

  def start_puma(certificates)
    env = {"ADDRESSES" => @cluster.addresses.join(","), "AUTHORITY" => certificates.authority}
    options = %w[--bind tcp://127.0.0.1:0 --workers 2 --threads 4:4 --preload --environment production]
    @puma = IO.popen([env, "puma", "-I", File.expand_path("../lib", __dir__), *options, File.join(__dir__, "puma.ru")])
    boot = @puma.gets("booted")
    @url = boot[%r{http://\S+}]
    refute_match(/Thread/, boot, "Puma warns of threads that are not marked as fork-safe")
  end

  def stop_puma
    return if @puma.nil? || @puma.closed?

    Process.kill(:TERM, @puma.pid)
    @puma.read
    @puma.close
  end

  def under_load
    @holds = []
    callers = Array.new(6) { |seed| in_thread { request(Random.new(seed)) } }
    yield
    @ending = true
    callers.each(&:join)
    @holds
  end

  def request(random)
    @holds << JSON.parse(Net::HTTP.get(URI(@url + KEYS.sample(random: random))), symbolize_names: true) until @ending
  rescue EOFError, Errno::ECONNRESET
    retry # its worker was ending
  end

  def strike
    await_direct_holds
    slot = @cluster.kill_leader
    await_direct_holds
    @cluster.restart(slot)
    Process.kill(:TERM, @holds.last.fetch(:pid)) # Puma forks another
  end

  def await_direct_holds
    before = @holds.size
    wait_until("holds on the direct path", 60) { @holds.drop(before).count { |hold| hold[:direct] } > 200 }
  end

  def check_history(holds)
    assert_empty(holds.filter_map { |hold| hold[:error] })
    holds.group_by { |hold| hold[:key] }.each_value do |of_key|
      of_key.sort_by { |hold| hold[:token] }.each_cons(2) do |one, after|
        assert one[:token] < after[:token] && one[:to] <= after[:from], "#{one} and #{after}"
      end
    end
    workers = holds.uniq { |hold| hold[:pid] }.size
    assert_operator workers, :>, 2
    puts "#{holds.size} holds, #{holds.count { |hold| hold[:direct] }} on the direct path, by #{workers} workers"
  end

  def check_exit(judge)
    assert_raises(Ticketing::Timeout) { judge.acquire("preload", 0, 30, 0) }
    stop_puma
    ["preload", *KEYS].each { |key| judge.acquire(key, 0, 30, 0) }
  end
end

# frozen_string_literal: true

require_relative "scripted_http"

# What the reservation client says about a refusal and about a failover.
class ReservationMessagesTest < Minitest::Test
  parallelize_me!

  ADMIN_TOKEN = "admin-token-of-the-tests"
  NO_LEADER = [503, {code: "no_leader", detail: "no leader\nforged line"}].freeze

  def setup
    @warnings = Said.new
  end

  def client(*addresses) = keep(Ticketing::ReservationClient.new(addresses, token: "the-secret", logger: @warnings))
  def refusal(&) = assert_raises(Ticketing::ReservationError::Unavailable, &).message

  def test_a_refusal_names_the_taken_keys_and_advises_only_what_helps
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0", ADMIN_BIND: "127.0.0.1:0", ADMIN_TOKEN: ADMIN_TOKEN))
    keep(Ticketing::AdminClient.new(daemon.listener("admin"), token: ADMIN_TOKEN)).set_semaphore("door", capacity: 1)
    shop = keep(Ticketing::ReservationClient.new(daemon.listener("http")))
    shop.create(keys: %w[a b], lease: 900)
    shop.create(semaphore: "door", lease: 900)
    cart = shop.create(keys: "c", lease: 900)

    assert_equal('others hold or wait for "a", "b"; to wait in line, pass queue: true', refusal { shop.create(keys: %w[a b d]) })
    assert_equal('others hold or wait for "a"; to wait in line, pass queue: true', refusal { shop.hold(keys: "a") { flunk } })
    assert_equal('others hold or wait for "a"; the cart is unchanged', refusal { cart.change(%w[a c]) })
    assert_equal("no list has 2 consecutive available keys", refusal { shop.create(pick: 2, from: [%w[b d]]) })
    assert_equal('no permit of "door" is available; to wait for one, pass queue: true',
                 refusal { shop.create(semaphore: "door", queue: false) })
  end

  def test_many_callers_leave_a_member_with_one_line
    leaderless = keep(ScriptedHttp.new { NO_LEADER })
    healthy = keep(ScriptedHttp.new { ScriptedHttp.held(900) })
    shop = client(leaderless.address, healthy.address)
    Array.new(20) { in_thread { shop.find("a") } }.each(&:join)
    assert_equal ["ticketing: leaving http://#{leaderless.address} for the next address: no leader forged line"], @warnings
  end

  def test_a_dead_member_is_logged_with_its_error
    healthy = keep(ScriptedHttp.new { ScriptedHttp.held(900) })
    client("127.0.0.1:1", healthy.address).find("a")
    assert_match(%r{\Aticketing: leaving http://127.0.0.1:1 for the next address: .*refused}i, @warnings.join)
  end

  def test_a_lone_address_is_logged_again_only_after_an_answer_and_a_quiet_time
    clock.stop
    server = keep(ScriptedHttp.new { @response })
    @transport = Ticketing::Transport.new(server.address, "", nil, PATIENCE, logger: @warnings)
    assert_equal 1, lines_after_failure
    clock.advance(Ticketing::FailoverLog::QUIET_SECONDS)
    assert_equal 1, lines_after_failure
    read(ScriptedHttp.held(900))
    assert_equal 2, lines_after_failure
    read(ScriptedHttp.held(900))
    assert_equal 2, lines_after_failure
    clock.advance(Ticketing::FailoverLog::QUIET_SECONDS)
    assert_equal 3, lines_after_failure
    assert_equal ["ticketing: http://#{server.address} has stopped answering: no leader forged line"], @warnings.uniq
  end

  # Makes one attempt, which gets this response.
  def read(response)
    @response = response
    @transport.request(Ticketing::Call.new("GET", "/v1/reservations/a", expects: %w[serial], retries: :none))
  end

  def lines_after_failure
    assert_raises(Ticketing::Indeterminate) { read(NO_LEADER) }
    @warnings.size
  end
end

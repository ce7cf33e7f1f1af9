# frozen_string_literal: true

require_relative "support"

# Helpers for tests against internal/testkit/faulty, on virtual time.
module Scripted
  def setup = clock
  def places? = true

  # The name of the event that an acquire causes.
  def asked = places? ? "join" : "acquire"

  def server(script = "", **options) = keep(Programs::Faulty.new(places: places?, **options)).say(script)

  # Returns a fully connected broker, and stops the clock.
  def connected(*servers, **options)
    clock.stop if places? # so that the measured round trip is 0; a base-protocol connection needs time to settle
    broker(servers.map(&:address), **options).tap do |made|
      sessions_of(made, [servers.size, 2].max)
      clock.stop
    end
  end

  # The acquires that the server has seen, once there are at least so many.
  def acquires(server, least = 0)
    wait_until("#{least} acquires") do
      found = server.events(asked).reject { |event| event["lease"].zero? && event["text"] != "unfinished" }
      found if found.size >= least
    end
  end

  def cancels(server, least = 0)
    wait_until("#{least} cancels") do
      found = server.events("join").select { |event| event["lease"].zero? }
      found if found.size >= least
    end
  end

  def open_connections(server) = server.events("connect").map { _1["conn"] } - server.events("closed").map { _1["conn"] }

  # Returns the thread once it is waiting in the library.
  def parked(call)
    wait_until("waiting call") { !call.alive? || call.backtrace_locations&.any? { _1.base_label == "wait" } }
    call
  end

  def waiting(&) = parked(in_thread(&))

  # As #ends_after, for an acquire whose cancel gets no reply either.
  def unanswered_after(seconds, call, server)
    return ends_after(seconds, call) unless places?

    clock.advance(seconds - 0.05)
    cancels(server, 1)
    ends_after(0.05, call)
  end

  # Starts an acquire that the server grants after so many seconds, and returns its thread.
  def granted_after(seconds, server, options = "", &)
    before = acquires(server).size
    server.say("on #{asked}: hold")
    call = in_thread(&)
    acquires(server, before + 1)
    clock.advance(seconds)
    server.say("answer granted #{options}")
    call
  end

  # Checks that the call ends exactly when the stopped clock has advanced by +seconds+, and returns its value.
  def ends_after(seconds, call, slack: 0)
    clock.advance(seconds - 0.01)
    sleep VirtualClock::TICK_SECONDS * 4 # a call that ends early gets the time to do so
    assert_predicate call, :alive?, "ended early"
    clock.advance(0.01 + slack)
    call.value
  end
end

# frozen_string_literal: true

require_relative "scripted_http"

# When a scoped hold gets the thread that renews it, and that nothing keeps a long hold from getting one.
class WatchStarterTest < Minitest::Test
  LEASE = 3600

  def setup
    clock.stop
    @server = keep(ScriptedHttp.new { |request| request.verb == "DELETE" ? 204 : ScriptedHttp.held(@lease || LEASE) })
    @client = keep(Ticketing::ReservationClient.new(@server.address, logger: Said.new))
  end

  def test_short_holds_get_no_thread_of_their_own
    watched = 20.times.count { @client.hold(keys: "k") { threads("watch").any? } }
    assert_operator watched, :<, 10
  end

  def test_a_hold_that_must_renew_soon_gets_its_thread_at_once
    @lease = 20
    @client.hold(keys: "k") { assert_equal [1, 0], [threads("watch").size, threads("watch starter").size] }
  end

  def test_a_holder_that_asks_for_its_loss_gets_its_thread_at_once
    @client.hold(keys: "k") do |holder|
      holder.on_lost { nil }
      assert_equal 1, threads("watch").size
    end
  end

  def test_the_starter_ends_when_idle_and_comes_back
    2.times do
      @client.hold(keys: "k") { assert_renews }
      wait_until("end of all threads") { threads("watch starter").empty? && threads("watch").empty? }
    end
  end

  def test_a_hold_is_renewed_although_the_starter_is_killed
    2.times do
      @client.hold(keys: "k") do
        threads("watch starter").each(&:kill).each(&:join)
        assert_renews
      end
    end
  end

  def test_a_hold_is_renewed_although_no_thread_could_start_at_first
    refusals = 0
    refuse = proc do
      refusals += 1
      raise ThreadError, "can't create Thread"
    end
    @client.hold(keys: "k") do
      Ticketing::Shutdown.stub(:thread, refuse) { wait_until("refusals") { refusals > 1 || threads("watch").any? } }
      assert_renews
    end
  end

  def test_a_forked_child_renews_only_its_own_holds
    daemon = keep(Programs::Daemon.new(HTTP_BIND: "127.0.0.1:0"))
    assert_equal "1\n", ruby(<<~RUBY, daemon.listener("http"))
      client = Ticketing::ReservationClient.new(ARGV[0])
      watches = -> { Thread.list.count { |thread| thread.name == "ticketing watch" } }
      client.hold(keys: "parent", lease: 250) do |parent|
        child = fork do
          parent.on_lost { nil }
          client.hold(keys: "child", lease: 250) do
            Thread.list.select { |thread| thread.name == "ticketing watch starter" }.each(&:join)
            p watches.call
          end
        end
        Process.wait(child)
      end
    RUBY
  end

  if Fiber.method_defined?(:storage)
    def test_a_callback_does_not_see_the_fiber_storage_of_another_holder
      Fiber[:buyer] = "other"
      @client.hold(keys: "k") { nil }
      Fiber[:buyer] = nil
      seen = Queue.new
      @client.hold(keys: "k", raise_if_lost: false) do |holder|
        wait_until("watch") { threads("watch").any? }
        holder.on_lost { seen << Fiber[:buyer] }
        clock.advance(LEASE)
        assert_nil seen.pop
      end
    end
  end

  private

  # The clock's group has only this test's threads.
  def threads(name) = clock.list.select { |thread| thread.name == "ticketing #{name}" }

  def renewals = @server.requests.count { |request| request.target.include?("/renew") }

  def assert_renews
    before = renewals
    clock.advance(Ticketing::Reservation::RENEW_INTERVAL_SECONDS + 1)
    wait_until("renewal") { renewals > before }
    assert_equal 1, threads("watch").size
  end
end

# frozen_string_literal: true

require_relative "scripted"

# Runs scripted tests with the direct path open, and fails each one that does not show it.
module Direct
  # How often the paths of one test were opened, and how many calls they carried.
  Usage = Struct.new(:opened, :calls)
  USAGE = {}.compare_by_identity # by the test's clock

  def self.usage = USAGE[Thread.current.group]

  # Offers the path before each call, so that no test depends on when the link's thread does.
  module EagerExchange
    def direct_path
      exclusively { members.sessions.each { |session| Direct.offer(session) } } if Direct.usage && !lock.owned?
      super
    end

    def offer(session, path, _now) = super(session, path, Ticketing::Clock.now)
  end
  Ticketing::Exchange.prepend(EagerExchange)

  module CountedPath
    def open
      Direct.usage&.opened += 1
      super
    end

    private

    def write(call)
      return super unless Direct.usage

      Direct.offer(@session) # a new connection may have closed it meanwhile
      super.tap { Direct.usage&.calls += 1 if @calls.last == call }
    end
  end
  Ticketing::DirectPath.prepend(CountedPath)

  # Skips the pause of a closed path, but no other condition.
  def self.offer(session) = session.send(:offer_direct_path, Float::INFINITY)

  def setup
    super
    USAGE[clock] = Usage.new(0, 0)
  end

  # The tests in which the path is open, but no call is made while it is.
  def without_calls = []

  # The tests that need not have a connection to a leader with the extensions, and so a path.
  def without_leader = []

  def among?(prefixes) = prefixes.any? { |prefix| name.start_with?("test_#{prefix}") }

  def before_teardown
    return if !passed? || among?(without_leader)

    wait_until("open direct path") { Direct.usage.opened.positive? }
    assert_predicate Direct.usage.calls, :positive?, "no call took the direct path" unless among?(without_calls)
  ensure
    USAGE.delete(clock)
    super
  end
end

# frozen_string_literal: true

require "timeout"

module Ticketing
  module Fence
    # Before version 0.4 of its gem, Timeout leaves a block with +throw+. ActiveRecord may then commit,
    # although the fence has not passed. An exception makes it roll back.
    module NoThrow # :nodoc:
      # Runs a block that has no +throw+ of its own, and raises Timeout's error in place of one.
      def self.call
        has_thrown = true
        yield
        has_thrown = false
      rescue Exception # rubocop:disable Lint/RescueException
        has_thrown = false
        raise
      ensure
        raise ::Timeout::Error, "execution expired" if has_thrown && Thread.current.status != "aborting"
      end
    end
  end
end

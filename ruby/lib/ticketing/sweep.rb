# frozen_string_literal: true

module Ticketing
  # Deletes a random ID repeatedly in the background, to catch a creation that is still on its way.
  module Sweep # :nodoc:
    PAUSE_SECONDS = [1, 2, 4, 8, 16, 32].freeze
    # A connection is reused after every pause: no caller waits if it turns out to be dead.
    IDLE_SECONDS = 2 * PAUSE_SECONDS.last

    def self.start(transport, cleanup, path)
      first, *pauses = PAUSE_SECONDS
      cleanup.submit(path, pause: first, awaited: false) do
        transport.request(Call.new("DELETE", path, max_idle: IDLE_SECONDS))
        pauses.shift
      rescue Error
        pauses.shift
      end
    end
  end
end

# frozen_string_literal: true

# Client of Ticketing, a lock server: thousands queue for a key, one at a time gets it, with a fencing token and a lease.
#
#   require "ticketing"
#
#   broker = Ticketing::TicketBroker.connect("127.0.0.1:5225")
#   broker.wait_ready(5)
#
#   ticket = broker.acquire("key", 5, 30, 2) # wait 5 s at most, hold it for 30 s at most, the work needs 2 s
#   begin
#     ticket.token # store it with the write, in one transaction, and refuse a lower one
#   ensure
#     ticket.release
#   end
#
# Start at TicketBroker#acquire. What can go wrong is a class below Ticketing::Error each.
module Ticketing
end

# Nothing is autoloaded, because Ruby 3.1 can crash if an interrupt strikes a thread that waits for an autoload.
require_relative "ticketing/version"
require_relative "ticketing/errors"
require_relative "ticketing/reservation_errors"
require_relative "ticketing/clock"
require_relative "ticketing/text"
require_relative "ticketing/address"
require_relative "ticketing/tls"
require_relative "ticketing/trap"
require_relative "ticketing/terms"
require_relative "ticketing/frames"
require_relative "ticketing/hello"
require_relative "ticketing/roster"
require_relative "ticketing/middlewares"
require_relative "ticketing/config"
require_relative "ticketing/channel"
require_relative "ticketing/handshake"
require_relative "ticketing/outbox"
require_relative "ticketing/liveness"
require_relative "ticketing/direct_calls"
require_relative "ticketing/direct_path"
require_relative "ticketing/session"
require_relative "ticketing/link"
require_relative "ticketing/discovery"
require_relative "ticketing/members"
require_relative "ticketing/owners"
require_relative "ticketing/requests"
require_relative "ticketing/acquire"
require_relative "ticketing/returns"
require_relative "ticketing/shutdown"
require_relative "ticketing/exchange"
require_relative "ticketing/watch"
require_relative "ticketing/ticket"
require_relative "ticketing/attempt"
require_relative "ticketing/broker"
require_relative "ticketing/reservation_client"
require_relative "ticketing/admin_client"
require_relative "ticketing/fence" unless Ticketing.const_defined?(:Fence, false)

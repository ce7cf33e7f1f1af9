# frozen_string_literal: true

module Ticketing
  module Fence
    # Matches, in a +rescue+, the errors after which a fenced transaction is worth retrying: TransactionLost, a deadlock, a
    # serialization failure and a lost connection. It matches no other failed statement, and no timeout of a full pool.
    #
    #   rescue Ticketing::Fence::Retryable
    #
    # It does not match a connection that is lost during the commit or its callbacks. The sale may
    # then be stored already, or a new record may count as saved although it is not.
    module Retryable
      # ConnectionFailed exists from ActiveRecord 7.1 on, and does not cover every loss. These are names, because a program loads
      # only its own driver.
      DISCONNECTS = %w[
        ActiveRecord::ConnectionFailed Mysql2::Error::ConnectionError PG::AdminShutdown PG::ConnectionBad PG::ConnectionException
        PG::CrashShutdown PG::IdleInTransactionSessionTimeout PG::UnableToSend
      ].freeze
      # The server is shutting down (1053), has killed the connection (1927), or has closed it as idle (4031).
      MYSQL_DISCONNECTS = [1053, 1927, 4031].freeze
      private_constant :DISCONNECTS, :MYSQL_DISCONNECTS

      # Returns whether the error is one of those.
      def self.===(error)
        return true if error.is_a?(TransactionLost) || error.is_a?(ActiveRecord::TransactionRollbackError)
        return false if error.is_a?(DuringCommit)

        case error
        when ActiveRecord::ConnectionNotEstablished then !error.is_a?(ActiveRecord::ConnectionTimeoutError)
        when ActiveRecord::StatementInvalid then lost_connection?(error)
        else false
        end
      end

      def self.lost_connection?(error)
        classes = [error, error.cause].flat_map { |each| each.class.ancestors.map(&:name) }
        classes.intersect?(DISCONNECTS) || MYSQL_DISCONNECTS.include?(error.cause.try(:error_number))
      end
      private_class_method :lost_connection?
    end
  end
end

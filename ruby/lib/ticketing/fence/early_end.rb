# frozen_string_literal: true

module Ticketing
  module Fence
    # Extends an ActiveRecord adapter. Once a statement has ended the fenced transaction, PostgreSQL and SQLite would commit each
    # later one by itself. Their drivers know that state without a round trip. On MySQL, the fence turns autocommit off instead.
    module EarlyEnd # :nodoc:
      # The names of ActiveRecord's own statements and of the fence's, which also run before a transaction begins.
      OWN_STATEMENTS = %w[TRANSACTION SCHEMA Ticketing::Fence].freeze

      private

      def log(sql, name = "SQL", ...)
        if ticketing_fenced? && !OWN_STATEMENTS.include?(name) && ticketing_outside_transaction?
          raise TransactionLost, "the fenced transaction has ended, so this statement would commit without the fence"
        end

        super
      end

      def ticketing_outside_transaction?
        driver = @raw_connection || @connection
        if driver.respond_to?(:transaction_status)
          !driver.finished? && driver.transaction_status == PG::PQTRANS_IDLE
        else
          driver.respond_to?(:transaction_active?) && !driver.closed? && !driver.transaction_active?
        end
      end
    end
  end
end

# frozen_string_literal: true

module Ticketing
  module Fence
    # Extends an ActiveRecord adapter. After a reconnect inside a fenced transaction, each write would commit by itself.
    module NoReconnect # :nodoc:
      # With <tt>reconnect: true</tt> in database.yml, mysql2 reconnects in a ping, and in the statement after a failed one. That
      # cannot be turned off on an open connection.
      module Mysql2Driver
        # The errors that roll back the whole transaction: a snapshot conflict and a deadlock.
        CONFLICTS = [1020, 1213].freeze

        def active?
          return super if !ticketing_fenced? || transaction_manager.try(:restorable?) # a statement would ask again

          execute("DO 1", "Ticketing::Fence")
          true
        rescue DatabaseFailure
          false
        end

        private

        def translate_exception(exception, **)
          ticketing_prevent_reconnect(exception) if ticketing_fenced?
          super
        end

        # The driver reconnects in silence unless it sees a transaction, so a conflict is followed by an empty one, which lacks the
        # fence's savepoint and cannot commit. Closing the connection instead would discard its state, such as the current database.
        def ticketing_prevent_reconnect(exception)
          driver = @raw_connection || @connection # from 7.1 on, +raw_connection+ would turn off ActiveRecord's own reconnects
          if exception.is_a?(Mysql2::Error::ConnectionError)
            driver&.close
          elsif CONFLICTS.include?(exception.try(:error_number))
            driver.query("ROLLBACK AND CHAIN")
          end
        rescue Mysql2::Error
          driver.close
        end
      end

      # Prevents reconnects until the transaction ends.
      def self.apply(connection)
        connection.extend(self)
        connection.extend(Mysql2Driver) if connection.adapter_name == "Mysql2" && connection.pool.db_config.configuration_hash[:reconnect]
        connection.ticketing_fenced = true # last, because only a finished Scope clears it
      end

      attr_writer :ticketing_fenced
      attr_reader :ticketing_lost
      attr_accessor :ticketing_fence_id

      # From 8.1 on, +transaction_open?+ is false after a deadlock, although the block still runs.
      def ticketing_fenced? = @ticketing_fenced && open_transactions.positive?

      # From 7.1 on, ActiveRecord also calls this to connect for a transaction's first statement, which may be the fence's.
      # A later attempt must not begin: from 8.1 on, its failure forgets the transaction.
      def reconnect!(**options)
        @ticketing_fenced = ticketing_fenced?
        return super unless @ticketing_fenced

        can_restore = options[:restore_transactions] && transaction_manager.restorable? && !@ticketing_lost
        super if can_restore
        return if can_restore && ticketing_fenced? # a second attempt to connect forgets the transaction

        raise TransactionLost, "cannot reconnect inside a fenced transaction; retry it"
      end

      # ActiveRecord calls this if it cannot roll a savepoint back, as after a deadlock. The pool would then give the rest of the
      # outer block another connection, so this one stays, and its transaction can only roll back.
      def throw_away!
        @ticketing_lost = ticketing_fenced?
        super unless @ticketing_lost
      end
    end
  end
end

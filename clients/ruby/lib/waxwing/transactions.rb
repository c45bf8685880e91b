# frozen_string_literal: true

module Waxwing
  # Finds the database that has the jobs, and waits for the transactions of other databases.
  #
  # The jobs are in the database of ActiveRecord::Base, with the writing role and the default shard.
  module Transactions
    # Receives the end of a transaction, like a record. Rails 6.1 has no other way.
    Listener = Struct.new(:on_end) do
      def trigger_transactional_callbacks? = true
      def before_committed!(*) = nil
      def committed!(*, **) = on_end.call(true)
      def rolledback!(*, **) = on_end.call(false)
    end

    module_function

    # The pool of the jobs' database. Several classes may connect to it, as with named shards, so
    # a pool with an open transaction comes first.
    def pool
      base = base_pool
      return base if open?(base)

      open_pools.find { same_database?(_1, base) } || base
    end

    # Runs the block when the open transactions of all other databases have committed, or with
    # `all`, those of the jobs' database too. Any rollback before that drops the block. Returns
    # the block's result, or nil if the block has to wait.
    def after_commits(all:, &block)
      open = open_pools
      awaited = all || open.empty? ? open : open - [pool]
      return yield if awaited.empty?

      is_dropped = false
      awaited = awaited.dup
      open.each do |it|
        on_end = lambda do |is_committed|
          is_dropped ||= !is_committed
          block.call if awaited.delete(it) && awaited.empty? && !is_dropped
        end
        it.active_connection?.add_transaction_record(Listener.new(on_end))
      end
      nil
    end

    # `connected_to` would raise an error where the application prohibits a change of shards.
    def base_pool
      base = ActiveRecord::Base
      role = ActiveRecord.try(:writing_role) || base.writing_role
      handler = legacy? ? base.default_connection_handler : base.connection_handler
      name = base.connection_specification_name
      handler.retrieve_connection_pool(name, role:, shard: base.default_shard) ||
        base.connection_pool
    end

    def pools
      base = ActiveRecord::Base
      handlers = [base.connection_handler, *(base.connection_handlers.values if legacy?)].uniq
      handlers.flat_map { _1.try(:each_connection_pool)&.to_a || _1.all_connection_pools }.uniq
    end

    def open_pools = pools.select { open?(_1) }

    # The transaction around a test is not joinable, and never commits.
    def open?(pool)
      transaction = (pool.active_connection? || nil)&.current_transaction
      transaction&.open? && transaction&.joinable?
    end

    def same_database?(one, other)
      one.db_config.configuration_hash == other.db_config.configuration_hash
    end

    # Before Rails 7.1, each role may have its own handler.
    def legacy?
      ActiveRecord.try(:legacy_connection_handling) ||
        ActiveRecord::Base.try(:legacy_connection_handling)
    end
  end
  private_constant :Transactions
end

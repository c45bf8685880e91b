# frozen_string_literal: true

ActiveRecord::Schema.define(version: 1) do
  create_table(:orders) { _1.string :name }
  create_table(:notes) { _1.string :stream, :text }
  create_table(:runs) do |table|
    table.string :name
    table.integer :pid
    table.datetime :created_at, precision: 6
  end
end

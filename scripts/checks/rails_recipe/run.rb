# frozen_string_literal: true

# One run of a job.
class Run < ApplicationRecord
  before_create { self.pid = Process.pid }
end

# frozen_string_literal: true

# One run of a job.
class Run < ApplicationRecord; end

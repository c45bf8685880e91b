# A stand-in for the gem turbo-rails, which Debian lacks. Rails itself signs and publishes. Like
# turbo-rails 2.0, it reads its key after Rails has started, and renders new records in a job.
module Turbo
  mattr_accessor :signed_stream_verifier_key

  class Railtie < Rails::Railtie
    config.turbo = ActiveSupport::OrderedOptions.new
    config.after_initialize do |app|
      Turbo.signed_stream_verifier_key = app.config.turbo.signed_stream_verifier_key || SecureRandom.hex
    end
    ActiveSupport.on_load(:action_view) { include Helper }
    ActiveSupport.on_load(:active_record) { extend Model }
    ActiveSupport.on_load(:active_job) do
      Turbo.const_set(:BroadcastJob, Class.new(self) do
        def perform(stream, record)
          StreamsChannel.broadcast(stream, "append", record.model_name.plural, ApplicationController.render(record))
        end
      end)
    end
  end

  module StreamsChannel
    def self.signed_stream_name(streamables)
      verifier = ActiveSupport::MessageVerifier.new(Turbo.signed_stream_verifier_key, digest: "SHA256", serializer: JSON)
      verifier.generate([streamables].flatten.map { _1.try(:to_gid_param) || _1.to_param }.join(":"))
    end

    def self.broadcast(stream, action, target, html)
      element = %(<turbo-stream action="#{action}" target="#{target}"><template>#{html}</template></turbo-stream>)
      ActionCable.server.broadcast(stream, element)
    end
  end

  module Helper
    def turbo_stream_from(*streamables)
      signed = StreamsChannel.signed_stream_name(streamables)
      tag.turbo_cable_stream_source(channel: StreamsChannel.name, "signed-stream-name": signed)
    end
  end

  module Model
    def broadcasts_to(stream)
      ActiveJob::Base.name # defines BroadcastJob
      after_create_commit { BroadcastJob.perform_later(stream.call(self), self) }
      after_destroy_commit { StreamsChannel.broadcast(stream.call(self), "remove", ActionView::RecordIdentifier.dom_id(self), "") }
    end
  end
end

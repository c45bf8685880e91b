# A stand-in for the gem turbo-rails, which Debian lacks. Rails itself signs and publishes.
module Turbo
  class Railtie < Rails::Railtie
    config.turbo = ActiveSupport::OrderedOptions.new
    ActiveSupport.on_load(:action_view) { include Helper }
    ActiveSupport.on_load(:active_record) { extend Model }
  end

  module StreamsChannel
    def self.signed_stream_name(stream)
      key = Rails.configuration.turbo.signed_stream_verifier_key
      ActiveSupport::MessageVerifier.new(key, digest: "SHA256", serializer: JSON).generate(stream)
    end
  end

  module Helper
    def turbo_stream_from(stream)
      signed = StreamsChannel.signed_stream_name(stream)
      tag.turbo_cable_stream_source(channel: StreamsChannel.name, "signed-stream-name": signed)
    end
  end

  module Model
    def broadcasts_to(stream)
      publish = lambda do |record, action, target, html|
        element = %(<turbo-stream action="#{action}" target="#{target}"><template>#{html}</template></turbo-stream>)
        ActionCable.server.broadcast(stream.call(record), element)
      end
      after_create_commit { publish.call(self, "append", model_name.plural, ApplicationController.render(self)) }
      after_destroy_commit { publish.call(self, "remove", ActionView::RecordIdentifier.dom_id(self), "") }
    end
  end
end

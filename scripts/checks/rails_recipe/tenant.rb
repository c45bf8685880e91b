# frozen_string_literal: true

# Prints the tenant of pages, broadcasts, jobs and tokens, and the answer to another tenant's job.
Waxwing.client = fake = Waxwing::Fake.new
ActionCable.server.broadcast("orders", "tea")
CountingJob.perform_later("tenant")
puts File.basename(ActionCable.server.config.url), fake.messages_of("acme").size
claims = JSON.parse(fake.token.split(".")[1].tr("-_", "+/").unpack1("m"))
puts fake.jobs.first[:namespace], claims["namespace"]

body = { type: "job", namespace: "other" }.to_json
time = Time.now.to_i
signature = OpenSSL::HMAC.base64digest("SHA256", "key", ".#{time}.#{body}")
headers = { "webhook-timestamp" => time, "webhook-signature" => "v1,#{signature}" }
_, answer = Waxwing::Handlers.respond(headers, body, secret: ["key"].pack("m0")) { nil }
puts JSON.parse(answer).dig("response", "reason")

# frozen_string_literal: true

require_relative "helper"

class AppTest < Minitest::Test
  def test_variable_means_its_parts_in_each_form
    [VECTORS["value"], *VECTORS["same"]].each do |value|
      app = Waxwing::App.new(value)
      found = %w[grpc http pages key token_secret handler_secret].to_h { [_1, app.public_send(_1)] }
      found.update("app" => app.name, "authorities" => app.authorities.size)
      assert_equal VECTORS["means"], found
    end
  end

  def test_variables_without_authority_are_valid
    apps = VECTORS.values_at("without_tls", "public").map { Waxwing::App.new(_1) }
    assert_equal([[false, []], [true, []]], apps.map { [_1.public?, _1.authorities] })
  end

  def test_bad_variable_names_its_part_only
    VECTORS["bad"].each do |row|
      error = assert_raises(Waxwing::SettingError, row["value"]) { Waxwing::App.new(row["value"]) }
      assert_includes error.message, "the part #{row['part']} "
      refute_includes error.full_message, "GfZWOL"
    end
  end

  def test_inspect_shows_no_secret
    client = Waxwing::Http.new(app: VECTORS["value"])
    assert_equal "#<Waxwing::Http>", client.inspect
    assert_equal "#<Waxwing::App shop>", Waxwing::App.new(VECTORS["value"]).inspect
  end

  def test_dotenv_is_read_however_it_was_saved
    text = "# Grüße\nWAXWING_APP=old\nexport WAXWING_APP='#{VECTORS['without_tls']}' # new\n"
    files = [text, text.gsub("\n", "\r\n"), text.tr("\n", "\r"), "\uFEFF#{text}",
             "\uFEFF#{text}".encode("UTF-16LE"), text.encode("ISO-8859-1")]
    Dir.mktmpdir do |folder|
      Dir.chdir(folder) do
        files.each do |content|
          File.binwrite(".env", content)
          assert_equal "shop", Waxwing::App.find.name
        end
        assert_nil Waxwing::App.find(configured: true)
      end
    end
  end

  def test_key_goes_only_to_trusted_addresses
    rows = [%w[value http://127.0.0.1:7402], %w[without_tls other.example.com:7402],
            %w[public https://other.example.com], %w[public http://live.example.com:443]]
    rows.each do |app, url|
      assert_code("invalid") { Waxwing::Http.new(url, app: VECTORS[app]) }
      Waxwing::Http.new(url, app: VECTORS[app], key: "own")
    end
  end

  def test_unused_parts_of_address_are_refused
    %w[http://ann:word@a.example.com http://a.example.com/?key=word].each do |url|
      refute_includes assert_code("invalid") { Waxwing::Http.new(url) }.message, "word@"
    end
  end

  def test_wrong_setting_is_named
    { "nodes" => [["ftp://a"], {}], "key" => [[], { key: "a b" }], "ca" => [[], { ca: __FILE__ }],
      "key_file" => [[], { key_file: "/missing" }], "timeout" => [[], { timeout: "4" }],
      "namespace" => [[], { namespace: "" }] }.each do |name, (nodes, options)|
      error = assert_code("invalid") { Waxwing::Http.new(*nodes, **options) }
      assert_match(/\A#{name}: /, error.message)
    end
  end
end

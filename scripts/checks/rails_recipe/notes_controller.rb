# frozen_string_literal: true

# Pages that list the notes of a stream. The parameter `with` names their features.
class NotesController < ApplicationController
  skip_forgery_protection

  def show
    @stream = params[:stream]
    @with = params[:with].to_s.split
    @notes = Note.where(stream: @stream).order(:id).pluck(:text)
    cookies.encrypted[:user] = "ann" if @with.include?("login")
    return render(inline: "", layout: true) if @with.include?("nothing")

    fresh_when(etag: @stream) if @with.include?("etag")
  end

  # Notes have no id in HTML, so Turbo shows a repeated update twice.
  def create
    note = Note.create!(params.permit(:stream, :text))
    Turbo::StreamsChannel.broadcast(note.stream, "append", "notes", "<li>#{note.text}</li>")
    head :ok
  end

  def refresh
    Turbo::StreamsChannel.broadcast(params[:stream], "refresh", "", "")
    head :ok
  end

  def replace_tag
    tag = self.class.render(inline: "<%= turbo_stream_from name %>",
                            locals: { name: params[:stream] })
    Turbo::StreamsChannel.broadcast(params[:stream], "update", "tag", tag)
    head :ok
  end

  def disconnect
    ActionCable.server.remote_connections.where(user: "ann").disconnect
    head :ok
  end
end

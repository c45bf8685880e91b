import json
import time

from django.http import HttpResponse
from django.shortcuts import render
from django.urls import path
from django.views.static import serve
from waxwing_client.django import handler

from . import jobs

outages = [True, True]


def start(request, kind, once):
    return HttpResponse(str(getattr(jobs, kind).options(once=once).enqueue()))


def webhook(request):
    for event in json.loads(request.body)["events"]:
        if event["channel"] == "room-failing" and outages:
            outages.pop()
            return HttpResponse(status=500)
        if event["name"] == "channel_occupied":
            time.sleep(0.4)  # stands for a call to another service
        jobs.record(event["name"], event["channel"])
    return HttpResponse()


urlpatterns = [
    path("", render, {"template_name": "page.html"}),
    path("static/<path:path>", serve, {"document_root": "node_modules"}),
    path("start/<kind>/<once>", start),
    path("webhook", webhook),
    path("waxwing", handler()),
]

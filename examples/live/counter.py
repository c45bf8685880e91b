from django.shortcuts import render
from django.urls import path
from waxwing_client.django import Live, event, handler

DEBUG, ROOT_URLCONF, SECRET_KEY = True, __name__, "for this example only"
INSTALLED_APPS = ["waxwing_client.django"]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "DIRS": ["."]}]


class Counter(Live):
    template = "counter.html"
    count: int = 0  # annotated names are the state

    @event  # pages can call only such methods
    def add(self) -> None:
        self.count += 1


urlpatterns = [path("", render, {"template_name": "page.html"}), path("waxwing", handler())]

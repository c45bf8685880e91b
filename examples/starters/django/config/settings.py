"""Waxwing reads its addresses and secrets from the variable WAXWING_APP."""

import os
from pathlib import Path
from urllib.parse import urlsplit

import dj_database_url
from dotenv import load_dotenv

BASE_DIR = Path(__file__).resolve().parent.parent
load_dotenv(BASE_DIR / ".env")

APP_URL = urlsplit(os.environ["APP_URL"])
SECRET_KEY = os.environ["SECRET_KEY"]
DEBUG = APP_URL.hostname in ("localhost", "127.0.0.1")
ALLOWED_HOSTS = ["localhost", "127.0.0.1"] if DEBUG else [APP_URL.hostname]
CSRF_TRUSTED_ORIGINS = [f"{APP_URL.scheme}://{APP_URL.netloc}"]
SESSION_COOKIE_SECURE = CSRF_COOKIE_SECURE = APP_URL.scheme == "https"

INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.sessions",
    "django.contrib.staticfiles",
    "django_htmx",
    "waxwing_client.django",
    "teams",
]
MIDDLEWARE = [
    "config.health.middleware",
    "django.middleware.security.SecurityMiddleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.auth.middleware.LoginRequiredMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": ["django.contrib.auth.context_processors.auth"]},
    }
]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": Path(os.environ.get("STATE_DIRECTORY", BASE_DIR), "db.sqlite3"),
        "OPTIONS": {"transaction_mode": "IMMEDIATE", "init_command": "PRAGMA journal_mode=WAL"},
    }
}
if os.environ.get("DATABASE_URL"):
    # The server for development has a new thread, and so a new connection, for each request.
    seconds = 0 if DEBUG else 600
    DATABASES["default"] = dj_database_url.config(conn_max_age=seconds, conn_health_checks=True)
AUTH_PASSWORD_VALIDATORS = [
    {"NAME": "django.contrib.auth.password_validation.MinimumLengthValidator"},
    {"NAME": "django.contrib.auth.password_validation.CommonPasswordValidator"},
]
WAXWING = {"USER": "pk"}  # Tokens name a user by the primary key, which never changes.
REPORT_SECONDS = int(os.environ.get("REPORT_SECONDS", 10))  # the length of the long job
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
TIME_ZONE = "UTC"
LOGIN_URL, LOGIN_REDIRECT_URL = "login", "home"
ROOT_URLCONF, WSGI_APPLICATION = "config.urls", "config.wsgi.application"
STATIC_URL, STATIC_ROOT = "static/", BASE_DIR / "static"
# Uploads wait here for their event. Servers on several hosts need a common storage in STORAGES.
MEDIA_ROOT = Path(os.environ.get("STATE_DIRECTORY", BASE_DIR), "uploads")

if not DEBUG:
    MIDDLEWARE.insert(2, "whitenoise.middleware.WhiteNoiseMiddleware")  # serves STATIC_ROOT
    # By default, Django only sends errors by mail.
    LOGGING = {
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"console": {"class": "logging.StreamHandler"}},
        "root": {"handlers": ["console"]},
    }

"""The settings of the project."""

from waxwing_client.testing.nodes import ISSUER, SECRET

HANDLER_SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

DEBUG = True
ALLOWED_HOSTS = ["testserver"]
USE_TZ = True
SECRET_KEY = "for tests only"
ROOT_URLCONF = "django_project.urls"
INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "waxwing_client.django",
    "django_project",
]
MIDDLEWARE = ["django.middleware.csrf.CsrfViewMiddleware"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
TASKS = {"default": {"BACKEND": "waxwing_client.django.tasks.WaxwingBackend"}}
WAXWING = {"SECRET": SECRET, "ISSUER": ISSUER, "HANDLER_SECRET": HANDLER_SECRET}

DEBUG, ROOT_URLCONF, SECRET_KEY = True, "shop.urls", "for this check only"
INSTALLED_APPS = ["waxwing_client.django", "shop"]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "DIRS": [".", "shop"]}]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite3"}}

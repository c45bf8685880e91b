from django.urls import path
from waxwing_client.django import handler, upload_handler

from teams import views

urlpatterns = [
    path("", views.home, name="home"),
    path("signup", views.SignupView.as_view(), name="signup"),
    path("login", views.AccountView.as_view(), name="login"),
    path("logout", views.logout, name="logout"),
    path("teams/<int:id>", views.team, name="team"),
    path("teams/<int:id>/cards/<int:card>", views.team, name="card"),
    path("teams/<int:id>/export", views.export, name="export"),
    path("teams/<int:id>/photos/<uuid:key>", views.photo, name="photo"),
    path("teams/<int:id>/leave", views.leave, name="leave"),
    path("invite/<uuid:invitation>", views.join, name="join"),
    path("waxwing", handler()),  # The nodes call this view for live parts.
    path("waxwing/upload", upload_handler()),  # Pages post their files to this view.
]

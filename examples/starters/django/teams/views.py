import time
from collections.abc import Callable
from functools import wraps
from typing import Any
from urllib.parse import urljoin
from uuid import UUID, uuid4

from django.conf import settings
from django.contrib import auth
from django.contrib.auth.decorators import login_not_required
from django.contrib.auth.models import User
from django.contrib.auth.views import LoginView
from django.db import IntegrityError, connection, transaction
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import redirect, render
from django.urls import reverse
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_POST

from .forms import LoginForm, SignupForm, TeamForm
from .jobs import ending_access, welcome
from .models import Profile, Team


class AccountView(LoginView):
    template_name = "teams/account.html"
    form_class = LoginForm

    def form_valid(self, form: LoginForm) -> HttpResponse:
        end_session(self.request)
        return super().form_valid(form)


class SignupView(AccountView):
    extra_context = {"is_new": True}

    def get_form(self) -> SignupForm:
        return SignupForm(self.request.POST or None)

    def form_valid(self, form: SignupForm) -> HttpResponse:
        try:
            user = User.objects.create_user(**form.cleaned_data)
        except IntegrityError:  # Two requests had the same name, as after a double click.
            form.add_error("username", "This name is taken.")
            return self.form_invalid(form)
        end_session(self.request)
        auth.login(self.request, user)
        return redirect(self.get_success_url())


@require_POST
@login_not_required
def logout(request: HttpRequest) -> HttpResponse:
    end_session(request)
    return redirect("login")


def end_session(request: HttpRequest) -> None:
    if (user := request.user).is_authenticated:
        # Parts without a namespace are in "default". Add each further namespace that you use.
        with ending_access(user.pk, ["default", *(it.namespace for it in user.teams.all())]):
            auth.logout(request)


def home(request: HttpRequest) -> HttpResponse:
    form, teams = TeamForm(request.POST or None), request.user.teams
    if form.is_valid():
        name = form.cleaned_data["team"]
        with transaction.atomic():  # The requests of a double click take turns, and share a team.
            User.objects.select_for_update().get(pk=request.user.pk)
            own = (it for it in teams.filter(name=name) if it.members.count() == 1)
            return redirect(next(own, None) or teams.create(name=name))
    return render(request, "teams/home.html", {"form": form, "teams": teams.order_by("name")})


def not_found(request: HttpRequest) -> HttpResponse:
    """With DEBUG, `Http404` would show a page for developers."""
    return render(request, "404.html", status=404)


def for_members(view: Callable[..., HttpResponse]) -> Callable[..., HttpResponse]:
    """Pass the team of the address to a view, if the user is a member."""

    @wraps(view)
    @never_cache
    def checked(request: HttpRequest, id: int, **values: Any) -> HttpResponse:
        team = request.user.teams.filter(id=id).first()
        return view(request, team, **values) if team else not_found(request)

    return checked


@for_members
def team(request: HttpRequest, team: Team, card: int | None = None) -> HttpResponse:
    """The board, perhaps with an open card. An open page gets its next tokens from this view."""
    invitation = urljoin(settings.APP_URL.geturl(), reverse("join", args=[team.invitation]))
    info = {"name": request.user.username, "issued": time.time()}
    context = {"team": team, "card": card, "invitation": invitation, "info": info}
    return render(request, "teams/team.html", context)


@for_members
def export(request: HttpRequest, team: Team) -> HttpResponse:
    cards = list(team.card_set.order_by("id").values("id", "title", "stage"))
    headers = {"content-disposition": 'attachment; filename="cards.json"'}
    return JsonResponse({"cards": cards}, headers=headers)


@for_members
def photo(request: HttpRequest, team: Team, key: UUID) -> HttpResponse:
    """A private file. The upload has checked that it is a PNG or a JPEG."""
    if not (profile := Profile.objects.filter(user__teams=team, photo_key=key).first()):
        return not_found(request)
    return HttpResponse(profile.photo, content_type=profile.photo_type)


def join(request: HttpRequest, invitation: UUID) -> HttpResponse:
    if not (team := Team.objects.filter(invitation=invitation).first()):
        return not_found(request)
    if request.method == "POST":
        add_member(team, request.user)
        return redirect(team)
    return render(request, "teams/join.html", {"team": team})


@transaction.atomic
def add_member(team: Team, user: User) -> None:
    if team.members.contains(user):
        return
    team.members.add(user)
    if connection.vendor == "postgresql":
        welcome.enqueue(team=team.pk, user=user.pk)
    else:  # SQLite can't store jobs.
        welcome(team=team.pk, user=user.pk)


@require_POST
@for_members
def leave(request: HttpRequest, team: Team) -> HttpResponse:
    with ending_access(request.user.pk, [team.namespace]):
        team.members.remove(request.user)
        Team.objects.filter(id=team.pk).update(invitation=uuid4())  # The user knows the old link.
    return redirect("home")

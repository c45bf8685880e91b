import time
from urllib.parse import urljoin
from uuid import UUID, uuid4

from django.conf import settings
from django.contrib import auth
from django.contrib.auth.decorators import login_not_required
from django.contrib.auth.models import User
from django.contrib.auth.views import LoginView
from django.db import IntegrityError, connection, transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_POST

from .forms import LoginForm, SignupForm, TeamForm
from .jobs import ending_access, welcome
from .models import Report, Team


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
    form = TeamForm(request.POST or None)
    if form.is_valid():
        return redirect(request.user.teams.create(name=form.cleaned_data["team"]))
    teams = request.user.teams.order_by("name")
    return render(request, "teams/home.html", {"form": form, "teams": teams})


@never_cache
def team(request: HttpRequest, id: int) -> HttpResponse:
    """Decide who sees a board. An open page also gets its next token from this view."""
    if not (team := request.user.teams.filter(id=id).first()):
        return render(request, "404.html", status=404)
    invitation = urljoin(settings.APP_URL.geturl(), reverse("join", args=[team.invitation]))
    info = {"name": request.user.username, "issued": time.time()}
    context = {"team": team, "invitation": invitation, "info": info}
    context["job"] = Report.objects.filter(team=team).values_list("job", flat=True).first()
    return render(request, "teams/team.html", context)


def join(request: HttpRequest, invitation: UUID) -> HttpResponse:
    team = get_object_or_404(Team, invitation=invitation)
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
def leave(request: HttpRequest, id: int) -> HttpResponse:
    team = get_object_or_404(request.user.teams, id=id)
    with ending_access(request.user.pk, [team.namespace]):
        team.members.remove(request.user)
        Team.objects.filter(id=id).update(invitation=uuid4())  # The user knows the old link.
    return redirect("home")

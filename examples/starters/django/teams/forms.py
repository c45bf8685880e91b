from typing import Any

from django import forms
from django.contrib.auth.forms import AuthenticationForm, UsernameField
from django.contrib.auth.models import User
from django.contrib.auth.password_validation import validate_password
from django.contrib.auth.validators import ASCIIUsernameValidator


class LoginForm(AuthenticationForm):
    def clean_username(self) -> str:
        """Accept the name in any case."""
        name = self.cleaned_data["username"]
        names = list(User.objects.filter(username__iexact=name).values_list("username", flat=True))
        return names[0] if len(names) == 1 else name


class SignupForm(forms.Form):
    # With other alphabets, a user could choose a name that looks like another user's.
    username = UsernameField(max_length=40, validators=[ASCIIUsernameValidator()])
    password = forms.CharField(
        strip=False,
        validators=[validate_password],
        widget=forms.PasswordInput({"autocomplete": "new-password"}),
    )

    def clean_username(self) -> str:
        if User.objects.filter(username__iexact=self.cleaned_data["username"]).exists():
            raise forms.ValidationError("This name is taken.")
        return self.cleaned_data["username"]


class TeamForm(forms.Form):
    team = forms.CharField(label="Name of a new team", max_length=60)


class CardForm(forms.Form):
    title = forms.CharField(
        max_length=80,
        error_messages={"required": "Write a title.", "max_length": "Use at most 80 characters."},
    )


class QuestionForm(forms.Form):
    question = forms.CharField(max_length=500, error_messages={"required": "Write a question."})


class ProfileForm(forms.Form):
    about = forms.CharField(
        required=False, max_length=500, error_messages={"max_length": "Use at most 500 characters."}
    )
    password = forms.CharField(required=False, strip=False)
    photo = forms.FileField(required=False)

    def __init__(self, user: User | None = None, **options: Any) -> None:
        super().__init__(**options)
        self.user = user

    def clean_password(self) -> None:
        """Only a submit passes the user, because a check of the password is slow."""
        if self.user and not self.user.check_password(self.cleaned_data["password"]):
            raise forms.ValidationError("Wrong password.")

from django import forms
from django.contrib.auth.forms import UsernameField
from django.contrib.auth.models import User
from django.contrib.auth.password_validation import validate_password


class SignupForm(forms.Form):
    username = UsernameField(max_length=30, validators=[User.username_validator])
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

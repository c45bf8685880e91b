# The backend for production. README.md lists its variables.
FROM python:3.13-slim
WORKDIR /app
COPY . .
RUN ./serve install && install -d -o nobody uploads
USER nobody
ENV HOST=0.0.0.0 PORT=8000 PYTHONUNBUFFERED=1
EXPOSE 8000
# Run a second container with the command `./serve worker` for the jobs.
CMD ["./serve"]

# The backend for production. README.md lists its variables.
FROM node:26-slim
WORKDIR /app
COPY . .
RUN ./serve install
USER nobody
ENV HOST=0.0.0.0 PORT=8000
EXPOSE 8000
# A second service runs the jobs from this image, with the command: ./serve worker
CMD ["./serve"]

FROM node:26-alpine
COPY dist/server.mjs /app/
USER 1000:1000
EXPOSE 8080 7946/tcp 7946/udp
CMD ["node", "/app/server.mjs"]

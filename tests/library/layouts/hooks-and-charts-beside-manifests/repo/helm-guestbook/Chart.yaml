apiVersion: v2
name: guestbook-ui

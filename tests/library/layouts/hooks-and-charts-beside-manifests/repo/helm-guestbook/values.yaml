image: {repository: guestbook-ui}
